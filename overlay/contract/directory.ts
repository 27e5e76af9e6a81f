import type { AbortSignalLike, PeerId } from '../env/index.ts'
import type { Attributes } from '../attributes/index.ts'
import type { Providers } from '../directory/index.ts'
import type { SignedStatement } from './trust.ts'

/** A signed DHT record that names a job's controllers. The higher epoch wins, then the higher sequence. */
export interface JobRecord {
  readonly jobId: string
  /** The controllers, leader first. The leader signs the record. */
  readonly controllers: readonly PeerId[]
  readonly epoch: number
  readonly sequence: number
  /** The user's key id. */
  readonly owner: string
  /** Fingerprint of the VO's authority. */
  readonly vo: string
}

/** The directory of jobs, in the DHT. */
export interface JobDirectory {
  /** Signs and publishes a record that names this node as leader. Throws `RECORD_REFUSED` if no node stores it. */
  publishJob(record: Omit<JobRecord, 'sequence' | 'vo'>): Promise<void>
  /** Returns the job's newest record. Throws `RECORD_NOT_FOUND` if there is none. */
  findJob(jobId: string): Promise<JobRecord>
  /** Announces that this node controls jobs of `user`. Idempotent; refreshed until the daemon stops. */
  announceUser(user: string): Promise<void>
  /** Returns the nodes found before the timeout that control jobs of `user`. */
  findControllers(user: string, options: { readonly timeoutMs: number }): Promise<readonly PeerId[]>
}

/** One published instance of an application. Several publishers can use the same name. */
export interface Application {
  readonly name: string
  /** The namespace of `name`: `member` if set, else `job`, else `publisher`. */
  readonly owner: string
  /** The node that publishes and signs the record. `instance` distinguishes its records with the same name. */
  readonly publisher: PeerId
  readonly instance: string
  /** URLs of the form `scheme://host:port`, with an optional path. */
  readonly endpoints: readonly string[]
  readonly attributes: Attributes
  /** How long the record stays valid after its last refresh. */
  readonly ttlMs: number
  /** Unix time of the last refresh, by the publisher's clock. */
  readonly atMs: number
  /** The job that published the record, if any. `member` is the id of the member who signed it, if any. */
  readonly job?: string
  readonly member?: PeerId
  /** Only from `publish`: who may connect besides the owner, as member ids, `group:NAME` and `everyone`. */
  readonly allow?: readonly string[]
}

export interface Publication {
  /** 1 to 64 characters from `a-z`, `0-9`, `.`, `_` and `-`. Must start and end with a letter or digit. */
  readonly name: string
  /** Distinguishes one node's publications of the same name. Default: `main`. */
  readonly instance?: string
  /** 1 to 8 URLs of the form `scheme://host:port`. Tunnels can reach only endpoints on this machine. */
  readonly endpoints: readonly string[]
  readonly attributes?: Attributes
  /** Time to live, from 10 s to 24 h. Default: 1 minute. */
  readonly ttlMs?: number
  /** The members and groups, or `everyone`, who may open tunnels to it besides its owner. Only this node keeps the list. */
  readonly allow?: readonly string[]
  /** A member's signed `app.publish` request, with exactly these fields (defaults filled in) and `publisher`. */
  readonly statement?: SignedStatement
}

/** The VO's service directory, which maps application names to endpoints and attributes. */
export interface ApplicationDirectory {
  /**
   * Publishes an application and refreshes it until it is removed or this node stops. Replaces a record with the same
   * name and instance. Throws `APPLICATION_INVALID`, `BUSY` (too many records) or `RECORD_REFUSED` (no node has stored
   * it yet).
   */
  publish(publication: Publication): Promise<Application>
  /**
   * Withdraws a record published through this object, or all instances if `instance` is omitted. Throws
   * `APPLICATION_NOT_FOUND` if none matches.
   */
  remove(name: string, options?: { readonly instance?: string }): Promise<void>
  /**
   * Returns the records that live publishers have under a name, in random order, or an empty list. Any member can
   * publish any name, so pass `owner` to restrict the result to one you trust. The list is also empty if no replica of
   * the directory answers in time, unless `mustAnswer` is set, which throws `PEER_UNREACHABLE` instead.
   */
  resolve(
    name: string,
    options?: { readonly timeoutMs?: number; readonly owner?: string; readonly mustAnswer?: boolean },
  ): Promise<readonly Application[]>
  /**
   * Returns the applications that match a ClassAd expression. It can use their attributes as well as `Name`, `Owner`,
   * `Node`, `Job` and `Member`.
   */
  find(
    where: string,
    options: { readonly count: number; readonly timeoutMs: number; readonly signal?: AbortSignalLike },
  ): Promise<{ readonly applications: readonly Application[]; readonly isComplete: boolean }>
}

/** Returns whether a node can prove that its unit is a copy of a member's service. */
export type VerifyCopy = (claim: {
  readonly owner: string
  readonly name: string
  readonly node: PeerId
  readonly unitId: string
}) => Promise<boolean>

/** The directories of a grid. */
export interface Directory extends JobDirectory {
  readonly applications: ApplicationDirectory
  /** Sets how this node verifies the copies of services. The job plugin calls it. */
  verifyCopiesWith?(verify: VerifyCopy): void
  /** Provider records under keys that are private to the plugin. */
  readonly providers?: Providers
}
