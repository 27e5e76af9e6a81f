import type { PeerId } from '../env/index.ts'
import type { AskOptions, ChangeOptions } from './client/index.ts'
import type { GroupDissolution } from './dissolution.ts'
import type { AnyService, GroupConfiguration } from './model/index.ts'
import type { GroupHooks, RecoveryView } from './recovery/index.ts'
import type { StaleReads } from './stale-reads.ts'

/**
 * Raft groups: state that is replicated on a few nodes and available while a majority of them is up. A plugin registers
 * a `ReplicatedService` for each kind of group. One node creates a group and adds members, and any node can then reach
 * it by name.
 *
 * ```ts
 * host.groups.register('counter', () => new Counters())
 * await host.groups.create('counter', 'visits', { members: [other, third] })
 * const visits = host.groups.client('counter', 'visits', shape.integer())
 * await visits.execute({ name: 'home' }, { timeoutMs: 5_000 })
 * ```
 */
export interface Groups {
  /**
   * Registers a kind of group until the plugin stops. `make` returns an empty service for one replica. Starts the
   * replicas stored on this node, and opens a new one whenever a group of this kind adds this node. Throws `CONFLICT`
   * if the kind is already registered. Kinds and names have 1 to 24 characters from `a-z`, `0-9` and `-`, and start and
   * end with a letter or digit.
   */
  register(kind: string, make: (name: string) => AnyService, hooks?: GroupHooks): Promise<void>
  /**
   * Creates a group with this node as its only voter. `members` become voters as they respond; they must have
   * registered the kind too. Returns the group's id once it has a leader and can be found. Throws `CONFLICT` if the
   * name is in use. Concurrent calls can create two groups with one name, whose clients then get `CONFLICT`.
   */
  create(kind: string, name: string, options?: { readonly members?: readonly PeerId[] }): Promise<string>
  /**
   * Returns a client for the named group. `reply` validates the service's replies. With `onReplaced`, a client whose
   * group has been dissolved or succeeded by another calls it, fails the request, and resolves the name again. With
   * `id`, it asks only that one of the groups that share the name.
   */
  client<Command, Reply, Query = Command>(
    kind: string,
    name: string,
    reply: (value: unknown, path: string) => Reply,
    options?: { readonly onReplaced?: () => void; readonly id?: string },
  ): GroupAsker<Command, Reply, Query>
  /**
   * Returns the sorted names of the groups of a kind that have a leader and are found before the timeout. Calls
   * `onIncomplete` first if part of the directory was not read, in which case other groups may exist. Calls
   * `onShared` first for each name that several groups have.
   */
  find(
    kind: string,
    options: {
      readonly timeoutMs: number
      readonly onIncomplete?: () => void
      readonly onShared?: (name: string, ids: readonly string[]) => void
    },
  ): Promise<readonly string[]>
  /** The replicas that this node has open. */
  list(): readonly GroupState[]
  /** Absent on hosts that neither rebuild groups nor retire nodes. */
  readonly recovery?: RecoveryView
  /** Frees the replicas of groups that have ended. */
  readonly dissolution?: Pick<GroupDissolution, 'sweep' | 'isConfirmedBy'>
  /** Reads that need no quorum, and may be out of date. */
  readonly stale?: Pick<StaleReads, 'read' | 'serviceOf' | 'unappliedOf'>
}

/**
 * A group client that finds and follows the leader, so a failover is just a delay. Throws `GROUP_UNREACHABLE` if the
 * group is not found or times out, `CONFLICT` if several groups have the name, or the service's own error.
 */
export interface GroupAsker<Command, Reply, Query> {
  /**
   * Applies a command once and resolves when it is durable on a majority. If an error is not `certain`, the command may
   * have been applied.
   */
  execute(command: Command, options: AskOptions): Promise<Reply>
  /** Performs a linearizable read, which sees every command acknowledged earlier. */
  read(query: Query, options: AskOptions): Promise<Reply>
  /** Adds or removes one member. Callers that are not members get `DENIED`. */
  change(action: 'add' | 'remove', peer: PeerId, options: ChangeOptions): Promise<void>
  handOver(to: PeerId, options: AskOptions): Promise<void>
}

export interface GroupState {
  readonly id: string
  readonly kind: string
  readonly name: string
  readonly role: 'leader' | 'candidate' | 'follower'
  readonly leader: PeerId | undefined
  readonly configuration: GroupConfiguration
  readonly appliedIndex: number
  /** The replica's Raft term. */
  readonly term?: number
  /** On the leader, whether a majority has answered the latest heartbeat. */
  readonly hasFreshQuorum?: boolean | undefined
  /** On the leader, the standbys that are keeping up with the log. */
  readonly syncedStandbys?: readonly PeerId[] | undefined
}
