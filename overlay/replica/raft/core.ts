import type { PeerId } from '../../env/index.ts'
import { asRoostError, type RoostError } from '../../error/index.ts'
import type {
  Ack,
  DepartureKind,
  Entry,
  EntryContent,
  GroupConfiguration,
  GroupMessage,
  HardState,
  ReplicaEnv,
  ReplicaOptions,
  ReplicaStorage,
  SnapshotMeta,
  StagedSnapshot,
  StoredReplica,
  VoterChoice,
  VoteRule,
} from '../model/index.ts'
import { ReplicaLog } from './log.ts'
import { ElectionTimeout } from './election-timeout.ts'
import { StorageWriter } from './storage-writer.ts'
import type { Outcome, StateMachine } from '../state/index.ts'

export interface CoreDependencies {
  readonly env: ReplicaEnv
  readonly storage: ReplicaStorage
  readonly machine: StateMachine
  readonly voteRule?: VoteRule
  /** Returns whether this node has work that depends on the group. */
  readonly isInUse?: () => boolean
  /** Called when entries are buffered. Send them at the end of this event-loop turn, then call `writer.flush`. */
  readonly onBuffered: () => void
  /** Called when a write has become durable. */
  readonly onSaved: () => void
  /** An entry was applied. */
  readonly onApplied: (entry: Entry, outcome: Outcome | undefined) => void
  /** Called when the commit index has advanced, after the first batch of entries is applied. */
  readonly onCommitted: () => void
  readonly onFailed: (error: RoostError) => void
  /** Called when committed entries remain unapplied. Schedule a call to `applyMore`. */
  readonly onMoreToApply: () => void
}

/**
 * The state shared by the roles `Leader`, `Follower` and `Election`: term, vote, log, commit index and state machine
 * (paper, figure 2).
 */
export class ReplicaCore {
  readonly group: string
  readonly options: ReplicaOptions
  readonly env: ReplicaEnv
  readonly storage: ReplicaStorage
  readonly machine: StateMachine
  readonly log: ReplicaLog
  readonly writer: StorageWriter
  readonly electionTimeout: ElectionTimeout
  readonly #dependencies: CoreDependencies
  readonly #incarnation: number
  #term: number
  #votedFor: PeerId | undefined
  #commitIndex: number
  #snapshot: SnapshotMeta | undefined
  #isRestoring = false
  #isApplying = false
  #applyError: RoostError | undefined
  /** The leader of the current term, if known. */
  leader: PeerId | undefined
  /** Set while this node is about to stop or sleep. */
  departure: DepartureKind | undefined
  /** The incomplete snapshot found on disk at start-up, until it is resumed or replaced. */
  staged: StagedSnapshot | undefined

  constructor(group: string, stored: StoredReplica, dependencies: CoreDependencies, options: ReplicaOptions) {
    this.group = group
    this.options = options
    this.#dependencies = dependencies
    this.env = dependencies.env
    this.storage = dependencies.storage
    this.machine = dependencies.machine
    this.#term = stored.hardState.term
    this.#votedFor = stored.hardState.votedFor
    this.#incarnation = stored.hardState.incarnation
    this.#snapshot = stored.snapshot
    this.staged = stored.staged
    this.#commitIndex = stored.snapshot?.index ?? 0
    this.log = new ReplicaLog(stored.snapshot, stored.entries)
    this.writer = new StorageWriter(this.log.lastIndex, dependencies)
    this.electionTimeout = new ElectionTimeout(this.env, options)
  }

  get self(): PeerId {
    return this.env.self
  }
  get incarnation(): number {
    return this.#incarnation
  }
  get term(): number {
    return this.#term
  }
  get votedFor(): PeerId | undefined {
    return this.#votedFor
  }
  get commitIndex(): number {
    return this.#commitIndex
  }
  /** The newest complete snapshot. */
  get snapshot(): SnapshotMeta | undefined {
    return this.#snapshot
  }
  get hardState(): HardState {
    const hardState = { term: this.#term, incarnation: this.#incarnation }
    return this.#votedFor === undefined ? hardState : { ...hardState, votedFor: this.#votedFor }
  }

  /** Whether this replica is a voter in its newest configuration. */
  get isVoter(): boolean {
    return this.isVoterIn(this.log.configuration)
  }

  get isStandby(): boolean {
    return this.log.configuration.standbys?.includes(this.self) === true
  }

  /** How the voters are chosen, or undefined if every member votes. */
  get voterChoice(): VoterChoice | undefined {
    return this.#dependencies.voteRule?.(this.log.configuration)
  }

  get isUsing(): boolean {
    return this.#dependencies.isInUse?.() === true
  }

  /**
   * Whether this replica may start an election. A replica whose removal is not known to be committed still may, because
   * its longer log may be needed to commit the removal (dissertation 4.2.2). The commit index lags after a restart, so
   * every configuration since that index counts.
   */
  get mayCampaign(): boolean {
    return this.log.configurationsSince(this.#commitIndex).some((configuration) => this.isVoterIn(configuration))
  }

  /** Whether the committed configuration has a single voter. */
  get isSoleVoter(): boolean {
    return this.log.configurationAt(this.#commitIndex).configuration.voters.length === 1
  }

  /** The last index that may be sent to followers. A sole voter sends only durable entries; see `MemberChanges`. */
  get sendableIndex(): number {
    return this.isSoleVoter ? this.writer.durableIndex : this.log.lastIndex
  }

  /** Sets the term and vote, and starts persisting them. */
  setTermAndVote(term: number, votedFor: PeerId | undefined): void {
    if (term !== this.#term) this.leader = undefined
    this.#term = term
    this.#votedFor = votedFor
    this.writer.save({ hardState: this.hardState }, this.log.lastIndex)
  }

  /** Appends a leader's entry in memory. It is written with the next `writer.flush`. */
  append(content: EntryContent, atMs: number): Entry {
    const entry: Entry = { index: this.log.lastIndex + 1, term: this.#term, atMs, ...content }
    this.log.append([entry])
    this.writer.buffer(entry)
    return entry
  }

  /** Stores a leader's entries, replacing the log from the first one's index onwards. */
  accept(entries: readonly Entry[]): void {
    const first = entries[0]!.index
    if (first <= this.log.lastIndex) this.log.truncate(first)
    this.log.append(entries)
    this.writer.save({ entries }, this.log.lastIndex)
  }

  /** Advances the commit index. A lower index is ignored. */
  commit(index: number): void {
    if (index <= this.#commitIndex) return
    this.#commitIndex = index
    this.applyMore()
    this.#dependencies.onCommitted()
  }

  /** Applies up to `applyCountMax` committed entries. */
  applyMore(): void {
    if (this.#isRestoring || this.#isApplying || this.#applyError) return
    this.#isApplying = true
    let left = this.options.applyCountMax
    while (this.machine.appliedIndex < this.#commitIndex && left-- > 0) {
      const entry = this.log.at(this.machine.appliedIndex + 1)!
      const outcome = this.#apply(entry)
      if (this.#applyError) break
      this.#dependencies.onApplied(entry, outcome)
    }
    this.#isApplying = false
    if (this.machine.appliedIndex < this.#commitIndex) this.#dependencies.onMoreToApply()
  }

  #apply(entry: Entry): Outcome | undefined {
    try {
      return this.machine.apply(entry)
    } catch (thrown) {
      this.#applyError = asRoostError(thrown)
      return undefined
    }
  }

  /** Why the next committed entry cannot be applied. The replica must then be closed. */
  get applyError(): RoostError | undefined {
    return this.#applyError
  }

  /** Whether all committed entries are applied and no snapshot is being restored. */
  get isCurrent(): boolean {
    return !this.#isRestoring && this.machine.appliedIndex >= this.#commitIndex
  }
  get isRestoring(): boolean {
    return this.#isRestoring
  }
  /** Pauses or resumes applying entries around a snapshot restore. */
  setRestoring(isRestoring: boolean): void {
    this.#isRestoring = isRestoring
    if (!isRestoring) this.applyMore()
  }

  /** Adopts a completed local snapshot and discards the entries it covers. */
  compact(snapshot: SnapshotMeta): void {
    this.#snapshot = snapshot
    this.log.compact(snapshot.index, this.options.keepWeight)
    this.writer.save({ snapshot, discardThrough: snapshot.index }, this.log.lastIndex)
  }

  /**
   * Installs a snapshot from the leader. It replaces the log up to its index, or the whole log if the two conflict
   * (paper, figure 13, steps 6 and 7).
   */
  install(snapshot: SnapshotMeta): void {
    this.#snapshot = snapshot
    const agrees = this.log.termAt(snapshot.index) === snapshot.term
    if (agrees) this.log.compact(snapshot.index, 0)
    else {
      this.writer.truncate(this.#commitIndex)
      this.log.reset(snapshot)
    }
    const discardThrough = agrees ? snapshot.index : Infinity
    this.writer.save({ snapshot, discardThrough }, this.log.lastIndex)
    this.#commitIndex = snapshot.index
    this.#dependencies.onCommitted()
  }

  send(to: PeerId, message: GroupMessage): void {
    this.env.send(to, message)
  }

  sendAck(to: PeerId, ack: Ack): void {
    this.env.send(to, { type: 'acks', acks: [ack] })
  }

  /** Returns whether the configuration has a voter with this replica's peer id and incarnation. */
  isVoterIn({ voters }: GroupConfiguration): boolean {
    return voters.some(({ peer, incarnation }) => peer === this.self && incarnation === this.#incarnation)
  }
}
