import type { AskedNode } from '../census/index.ts'
import type { PeerId } from '../env/index.ts'

/** A file of consecutive batches of one chain. `first` is the index of the first one. */
export interface AuditSegment {
  readonly chain: string
  readonly first: number
  bytes: number
}

export interface AuditDisk {
  list(): Promise<readonly AuditSegment[]>
  /** Returns an empty text for a missing segment. */
  read(segment: AuditSegment): Promise<string>
  /** Resolves once the text is durable. A crash or an error may leave any part of it behind. */
  append(segment: AuditSegment, text: string): Promise<void>
  remove(segment: AuditSegment): Promise<void>
  /** The records that are not in a batch yet. A write that has returned survives the process, if not the machine. */
  readonly journal: {
    read(): string
    append(text: string): void
    replace(text: string): void
  }
}

export interface AuditLimits {
  /** The space for this node's own chains. Each keeps its last segment even beyond it. */
  readonly ownBytesMax: number
  /** The space for the copies of all other nodes' chains. */
  readonly copiesBytesMax: number
  /** The size at which a segment is closed. Retention removes whole segments. */
  readonly segmentBytes: number
}

export const AUDIT_LIMITS: AuditLimits = { ownBytesMax: 2 ** 27, copiesBytesMax: 2 ** 28, segmentBytes: 2 ** 17 }

export interface AuditReader {
  readonly member: PeerId
  readonly isAdmin: boolean
}

/** What the audit log needs from its host. */
export interface AuditPorts {
  /** The grid's fingerprint. */
  readonly grid: string
  readonly disk: AuditDisk
  readonly limits?: AuditLimits
  /** When this node was last restored from a backup, if ever. */
  readonly restoredAtMs?: number | undefined
  /** Whether this node is a client, which keeps no copies. */
  readonly isClient?: boolean | undefined
  /** Lists the nodes of the home cell, without clients. */
  nodes(): readonly { readonly id: PeerId; readonly isUp: boolean; readonly mayStore?: boolean }[]
  /** Lists the nodes that a search covers, in all cells. */
  allNodes(): Promise<readonly AskedNode[]>
  /** The number of nodes that a search asks at a time. */
  readonly fanOut?: number
  /** Returns the member who answers for a node, or undefined if the roster does not list the node. */
  sponsorOf(node: PeerId): string | undefined
  /** Replaces the ids of members and nodes in a text with their names. */
  withNames(text: string): string
  /** Returns the member who has signed that node `from` may read for them. Throws if the proof is invalid. */
  authenticate(proof: string, from: PeerId): AuditReader
  onError(error: unknown): void
}
