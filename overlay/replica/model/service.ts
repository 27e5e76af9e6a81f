import type { PeerId, Plain, Shape } from '../../env/index.ts'

/** Any serialisable value other than `undefined`. */
export type DefinedValue = Exclude<Plain, undefined>

/**
 * The state machine that a group replicates. Its state changes only through commands, applied in log order. It must be
 * deterministic: no clock, no randomness and no reliance on unsorted object keys. Commands, queries, replies and chunks
 * are all `DefinedValue`s.
 *
 * ```ts
 * class Counters implements ReplicatedService<{ name: string }, number> {
 *   readonly command = (value: unknown) => shape.record({ name: shape.text(100) })(value, 'counter')
 *   readonly query = this.command
 *   readonly #counts = new SnapshotTable(shape.integer())
 *   apply({ name }: { name: string }) {
 *     const count = this.read({ name }) + 1
 *     this.#counts.set(name, count)
 *     return count
 *   }
 *   read = ({ name }: { name: string }) => this.#counts.get(name) ?? 0
 *   snapshot = () => this.#counts.snapshot()
 *   restore = () => this.#counts.restore()
 * }
 * ```
 */
export interface ReplicatedService<Command = DefinedValue, Reply = DefinedValue, Query = Command> {
  /**
   * Validates a command before it enters the log, and again before it is applied. A replica stops at a logged command
   * that this refuses, so a new version must accept those of all earlier ones, or have a `migration`.
   */
  readonly command: Shape<Command>
  readonly query: Shape<Query>
  readonly migration?: ServiceMigration<any, Reply>
  /**
   * Runs on the leader before `admit`, and may return a command to log instead, for example with receipts that
   * the client lacks. `busy` makes the client retry. It may throw like `admit`, and `id` is as for `hold`.
   */
  rewrite?(command: Command, peer: PeerId, id: string): Command | 'busy' | undefined
  /**
   * Runs on the leader before a command enters the log; throw a `RoostError` to reject it. It may use unreplicated
   * inputs, such as a policy that is still propagating. Recently admitted commands may not have been applied yet.
   */
  admit?(command: Command, peer: PeerId): void
  /** Is told on the leader that `admit` has rejected a command. It must not change the state. */
  refused?(command: Command, peer: PeerId, error: unknown): void
  /**
   * Runs on the leader after `admit`, to set something aside for a command until it is applied. It may throw like
   * `admit`. `id` is the same for all retries of a command, including those that arrive while it is in the log.
   */
  hold?(command: Command, id: string, peer: PeerId): CommandHold
  /**
   * Applies a command. A thrown `RoostError` is returned to the client. There is no rollback, so throw before changing
   * the state. A reply above `COMMAND_WEIGHT_MAX` becomes `MESSAGE_TOO_LARGE`.
   */
  apply(command: Command, context: ApplyContext): Reply
  /** Answers a query without changing the state. A thrown `RoostError` is returned to the client. */
  read(query: Query, peer: PeerId): Reply
  /** Validates and answers a request on any replica, even without a leader; see `StaleReads`. Needs `blank`. */
  readStale?(request: unknown, peer: PeerId): Reply
  /**
   * Returns undefined until a command has ended the group for good, and then the ids to keep in its tombstone. From then
   * on the service must reject commands with `GROUP_DISSOLVED`; see `GroupDissolution`.
   */
  remains?(): readonly string[] | undefined
  /** Returns an empty service whose commands have no effect outside it. */
  blank?(): ReplicatedService<Command, Reply, Query>
  /**
   * Returns the current state in chunks of at most `SERVICE_CHUNK_WEIGHT_MAX`. Commands are applied while the chunks
   * are consumed, but every chunk must reflect the state at the time of this call. `SnapshotTable` implements this.
   */
  snapshot(): Iterable<DefinedValue>
  /**
   * Clears the state and returns a function that loads a snapshot's chunks in order. No command or query runs until the
   * last chunk is loaded.
   */
  restore(): (chunk: DefinedValue) => void
}

/**
 * Converts a service's state to a new format. Replicas stop at different positions, so none can do that when it starts.
 * Instead, the entry that begins a leader's term names the leader's format, and every replica migrates at the first
 * entry that raises it. Commands before that entry keep the rules under which they were logged.
 */
export interface ServiceMigration<Command, Reply> {
  /** Today's format. A group is in format 0 until an entry names one. */
  readonly format: number
  /** Validates a command that was logged in an earlier format. */
  readonly command: Shape<Command>
  /** Applies such a command as the release that logged it did. `format` is the group's at that entry. */
  apply(command: Command, context: ApplyContext, format: number): Reply
  /** Converts the state. It must be deterministic, and must not throw. */
  run(): void
}

/**
 * The result of `ReplicatedService.hold`. `busy` makes the client retry. A function is called once the command has been
 * applied, has been kept out of the log, or has been abandoned with the leadership.
 */
export type CommandHold = 'busy' | (() => void) | undefined

/** A service with erased types. `command` and `query` validate the inputs of `apply` and `read`. */
export type AnyService = ReplicatedService<any, any, any>

export interface ApplyContext {
  /** The command's log index. It increases strictly, possibly with gaps. */
  readonly index: number
  /** Group time: how long the group has had a leader. It is monotonic and identical on all replicas. */
  readonly atMs: number
  /** The node that sent the command. */
  readonly peer: PeerId
  /** Set if the command was in this replica's log at start-up. It differs between replicas, so no state may use it. */
  readonly isReplay?: boolean | undefined
}

/** The maximum weight of a service's snapshot chunk. The rest of `CHUNK_WEIGHT_MAX` is for the envelope. */
export const SERVICE_CHUNK_WEIGHT_MAX = 260_000
