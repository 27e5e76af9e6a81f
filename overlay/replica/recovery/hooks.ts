import type { PeerId } from '../../env/index.ts'
import type { AnyService } from '../model/index.ts'
import type { LogPosition } from './generations.ts'

/** What a plugin needs to know about rebuilt groups and retiring nodes. */
export interface RecoveryView {
  /** The nodes that are being retired, or have been. Their replicas must move. */
  readonly retiring: ReadonlySet<PeerId>
  /** Returns whether an admin has retired a node or recovered from its loss, so that its absence is no outage. */
  isGivenUp(peer: PeerId): boolean
  /** Returns the order in force if `kind.name` has been rebuilt. Replies cached before it may be wrong. */
  rebuildOf(group: string): { readonly successor: string } | undefined
  /** Returns whether this node may hold changes to a group that a rebuild has left out. Their data must be kept. */
  mayHoldSetAside(kind: string, name: string): boolean
  /** This node's set-aside replicas, for a plugin that merges their changes into the rebuilt groups. */
  readonly branches?: {
    /** Lists the ids of those that may have changes of their own. */
    list(kind: string): string[]
    /**
     * Replays one with its kind's inspector. Returns undefined if it has no changes of its own. `merged` are the ends of
     * other replicas' logs that have been merged, whose changes count as part of the base.
     */
    read(id: string, merged?: readonly LogPosition[]): Promise<SetAsideBranch | undefined>
    discard(id: string): Promise<void>
  }
}

export interface SetAsideBranch<Service extends AnyService = AnyService> {
  readonly branch: Service
  /** The last state that it shares with the rebuilt group, unless the log no longer shows that. */
  readonly base: Service | undefined
  /** The changes after this index are its own. It is 0 if the log no longer shows where they start. */
  readonly afterIndex: number
  readonly lastIndex: number
  readonly lastTerm: number
  /** The first log index of the generation that has replaced it, if that descends from this replica's group. */
  readonly liveIndexMin: number | undefined
}

/** Something about a merge that needs a person. It may name files, so it is for the machine's owner only. */
export interface MergeNote {
  readonly title: string
  readonly detail: string
  readonly hint: string
}

/** The circumstances in which a group is rebuilt. */
export interface Rebuilding {
  readonly successor: string
  /** The member who has ordered it, if that is not an admin. */
  readonly owner?: PeerId | undefined
  /** The nodes that had replicas. */
  readonly members: readonly PeerId[]
}

/** How a kind of group votes, and takes part in `roost recover` and `roost node rm`. A kind without hooks can be rebuilt too. */
export interface GroupHooks {
  /** Whether votes go to the machines that stay up, while the other members are standbys. Default: all members vote. */
  readonly hasDynamicVotes?: boolean
  /** Returns whether a member could serve a group as its only voter. Default: any can. */
  mayLead?(name: string, peer: PeerId): boolean
  /**
   * Returns whether this node has work that depends on a group, so that it should get the vote if the others stop. It is
   * called for every heartbeat. Default: if it has sent a command in the last five minutes.
   */
  isInUse?(name: string): boolean
  /** Returns whether the other members that use a group should be able to go on if this one vanishes. */
  isDispensable?(name: string, peer: PeerId): boolean
  /** Whether a rebuilt group answers for its first id, which clients that cannot judge an owner's order keep using. */
  readonly servesOriginalId?: boolean
  /** Called when the state machines made for this name so far are no longer valid. */
  onSetAside?(name: string): void
  /** Describes data that a retiring node still has to put into a group. */
  unreplicated?(): string | undefined
  mergeNotes?(): readonly MergeNote[]
  readonly inspector?: GroupInspector
}

export interface GroupInspector<Service extends AnyService = AnyService> {
  /** Names a group for people. `nodes` maps the ids of the grid's nodes to their names. */
  title(name: string, nodes: ReadonlyMap<PeerId, string>): string
  /** Returns an empty state machine that has no effect on the node. */
  blank(): Service
  /** Describes the state, given the nodes that are down and the node, if any, that is about to leave. */
  describe(service: Service, outage: Outage): Promise<GroupContents>
  /** Changes the state from which a group is rebuilt, so that it works with the nodes that are left. */
  adapt?(service: Service, rebuilding?: Rebuilding): Promise<void>
  /** Returns whether a member who is not an admin may give an order, or undefined if the state does not tell. */
  mayRebuild?(service: Service, order: { readonly owner: PeerId; readonly successor: string }): boolean | undefined
  /** Lists the state as files, including at least everything that has changed after a log index. */
  files(service: Service, afterIndex: number): Iterable<ExportedFile>
}

export interface Outage {
  readonly down: ReadonlySet<PeerId>
  readonly leaving?: PeerId | undefined
}

export interface GroupContents {
  readonly summary: string
  /** What is lost or stops working. For a node that is about to leave, these are reasons to refuse. */
  readonly losses: string[]
  readonly warnings: string[]
  /** What has yet to move off the node that is about to leave. */
  readonly moving?: string | undefined
  /** The member who may rebuild it without being an admin. */
  readonly owner?: PeerId | undefined
}

export interface ExportedFile {
  /** The segments of a relative path. They are untrusted. */
  readonly path: readonly string[]
  /** Yields the contents. Throws if this node cannot provide them. */
  read(): AsyncIterable<Uint8Array | string> | Iterable<string>
}
