import type { PeerId } from '../../env/index.ts'
import type { ReplicaCore } from './core.ts'
import { AppendMessages } from './append-messages.ts'
import {
  isVoter,
  peersOf,
  type Ack,
  type Heartbeat,
  type EntryContent,
  type MessageTo,
  type Voter,
} from '../model/index.ts'
import type { MemberStep } from './dynamic-votes.ts'
import { MemberChanges, type ChangeOutcome, type MemberChange } from './member-changes.ts'
import type { Progress } from './progress.ts'
import { Proposals, type Settle } from './proposals.ts'
import { READ_COUNT_MAX, ReadQueue } from './reads.ts'
import { Replication } from './replication.ts'

/** Whether the leader accepted a request for processing, and if not, why. */
export type Acceptance = 'taken' | 'busy' | 'not-leader'

/**
 * The leader role and its volatile state for one term (paper 5.3, 5.4.2). When it ends, all pending requests are
 * notified. The next leader may still commit those that reached the log.
 */
export class Leader {
  readonly #core: ReplicaCore
  readonly #advanceAfter: (delayMs: number) => void
  readonly #followers = new Map<PeerId, Replication>()
  readonly #proposals = new Proposals()
  readonly #reads = new ReadQueue()
  readonly #changes: MemberChanges
  readonly #appends: AppendMessages
  readonly #beganMs: number
  readonly #beganAtMs: number
  /** Reads that arrived before the first entry of this term was committed. */
  #deferredReads: (() => void)[] = []
  #round = 0
  #leadershipTransfer:
    | { readonly to: PeerId; readonly untilMs: number; readonly settle: (isDone: boolean) => void }
    | undefined
  #isStopped = false

  /** `advanceAfter` schedules a call to `advance`. */
  constructor(core: ReplicaCore, advanceAfter: (delayMs: number) => void) {
    this.#advanceAfter = advanceAfter
    this.#core = core
    this.#beganMs = core.env.nowMs
    this.#beganAtMs = Math.max(core.machine.atMs, core.log.at(core.log.lastIndex)?.atMs ?? 0)
    this.#appends = new AppendMessages(core, () => this.#round)
    this.#changes = new MemberChanges(core, (peer) => this.#followers.get(peer)?.progress)
  }

  /** Appends the term's no-op entry, which commits all earlier entries (paper 5.4.2, dissertation 6.4). */
  begin(): void {
    this.#syncFollowers()
    const format = this.#core.machine.service.migration?.format
    this.#append({ type: 'begin', ...(format !== undefined && { format }) })
  }

  /** Sends each follower its pending entries as a batch. */
  advance(): void {
    for (const follower of this.#followers.values()) follower.advance()
  }

  end(): void {
    this.#isStopped = true
    for (const follower of this.#followers.values()) follower.end()
    const handover = this.#leadershipTransfer
    this.#leadershipTransfer = undefined
    handover?.settle(true)
    this.#proposals.abandon()
    this.#changes.abandon()
    for (const run of this.#deferredReads.splice(0)) run()
    this.#reads.run(Infinity, Infinity)
  }

  get isStopped(): boolean {
    return this.#isStopped
  }
  /** Whether a majority has answered the latest heartbeat that it has had time to answer. */
  get hasFreshQuorum(): boolean {
    const { env, options } = this.#core
    return env.nowMs - this.#heardMs < 1.25 * options.heartbeatMs
  }
  /** Whether another member could take this leader's vote. */
  hasSuccessor(silentMsMax: number): boolean {
    return this.#changes.hasSuccessor(silentMsMax)
  }
  /** Returns whether the group needs a departing member, or undefined until the votes are where they should be. */
  needs(peer: PeerId): boolean | undefined {
    return this.#leadershipTransfer ? undefined : this.#changes.needs(peer)
  }
  /** The standbys that keep up with the log. A new leader assumes that all do, until they have had time to answer. */
  get syncedStandbys(): PeerId[] {
    const { log, env, options } = this.#core
    return (log.configuration.standbys ?? []).filter((peer) => {
      const progress = this.#followers.get(peer)?.progress
      if (!progress) return false
      const isDoubtful = progress.departure !== undefined || progress.incarnation === undefined
      const lagMs = env.nowMs - Math.max(progress.syncedMs, this.#beganMs)
      return lagMs < (isDoubtful ? options.electionMsMin : options.lagMsMax)
    })
  }
  /** Whether this leader commits without a second copy, although the group has other replicas. */
  get isAlone(): boolean {
    const { voters, standbys = [] } = this.#core.log.configuration
    return voters.length === 1 && standbys.length > 0 && this.syncedStandbys.length === 0
  }
  /** Whether a snapshot is being sent to any follower. */
  get isTransferring(): boolean {
    return [...this.#followers.values()].some((follower) => follower.isTransferring)
  }

  /** Appends a command or a new session to the log. `settle` receives the outcome. */
  propose(content: EntryContent & { readonly type: 'command' | 'open' }, settle: Settle): Acceptance {
    if (content.type === 'command' && this.#proposals.join(content, settle)) return 'taken'
    if (this.#leadershipTransfer) return 'not-leader'
    const { writer, options } = this.#core
    if (this.#proposals.isFull || this.#proposals.weight > options.uncommittedWeightMax || writer.isFull) return 'busy'
    this.#append(content, settle)
    return 'taken'
  }

  /**
   * Runs `read` once everything committed before this call is applied. It also runs if leadership is lost, so it must
   * check `isOver`.
   */
  whenCurrent(read: () => void): Acceptance {
    if (this.#reads.isFull || this.#deferredReads.length >= READ_COUNT_MAX) return 'busy'
    if (!this.#changes.hasCommittedInTerm()) this.#deferredReads.push(read)
    else this.#confirm(read)
    return 'taken'
  }

  change(change: MemberChange, settle: (end: ChangeOutcome) => void): Acceptance {
    this.#changes.request(change, settle)
    this.#changes.settle()
    this.#advanceMembers()
    return 'taken'
  }

  /**
   * Transfers leadership (dissertation 3.10). Refuses proposals until the transferee has the whole log, then sends it
   * TimeoutNow. The transfer is aborted after one election timeout. A standby first has to be given a vote.
   */
  handOver(to: PeerId, settle: (isDone: boolean) => void): Acceptance {
    if (this.#leadershipTransfer) return 'busy'
    const { env, options, log } = this.#core
    if (log.configuration.standbys?.includes(to)) this.#changes.votes.favour(to)
    if (!isVoter(this.#core.log.configuration, to) || to === this.#core.self) settle(to === this.#core.self)
    else this.#leadershipTransfer = { to, untilMs: env.nowMs + options.electionMsMin, settle }
    this.#advanceLeadershipTransfer()
    return 'taken'
  }

  /** The best target for a leadership transfer: the voter with the highest match index. */
  get transferee(): PeerId | undefined {
    let transferee: PeerId | undefined
    let match = -1
    for (const { peer, progress } of this.#followers.values())
      if (isVoter(this.#core.log.configuration, peer) && progress.match > match) {
        transferee = peer
        match = progress.match
      }
    return transferee
  }

  /**
   * Passes each follower's heartbeat to `add`. Returns false if the leader must step down, because no quorum has
   * responded for an election timeout (dissertation 6.2) or its disk cannot keep up.
   */
  heartbeat(add: (to: PeerId, heartbeat: Heartbeat) => void): boolean {
    const { env, writer, electionTimeout } = this.#core
    if (writer.isFull || env.nowMs - this.#heardMs >= electionTimeout.electionMsMax) return false
    if (this.#leadershipTransfer && env.nowMs >= this.#leadershipTransfer.untilMs) {
      const { settle } = this.#leadershipTransfer
      this.#leadershipTransfer = undefined
      settle(false)
    }
    this.#round++
    for (const follower of this.#followers.values()) {
      follower.retry()
      follower.advance()
      const { departure, heardMs } = follower.progress
      const isNeeded =
        departure && env.nowMs - heardMs < electionTimeout.electionMsMax ? this.needs(follower.peer) : undefined
      if (isNeeded === false) follower.progress.isReleased = true
      add(follower.peer, isNeeded === undefined ? this.#heartbeat : { ...this.#heartbeat, isNeeded })
    }
    // A standby that was holding up a commit may have fallen out of sync.
    this.#advanceCommit()
    this.#changes.isReviewDue = true
    this.#advanceMembers()
    this.#runReads()
    return true
  }

  receiveAck(from: PeerId, ack: Ack): void {
    const follower = this.#recordReply(from, ack.incarnation)
    if (follower === undefined || ack.verified > this.#core.log.lastIndex || ack.round > this.#round) return
    const { progress } = follower
    if (ack.round >= progress.round) {
      progress.departure = ack.isDeparting ? (ack.isYielding ? 'yield' : 'stop') : undefined
      progress.isReleased &&= progress.departure !== undefined
      progress.isUsing = ack.isUsing === true
    }
    progress.acknowledge(ack)
    progress.measureLag(this.#core.log.lastIndex, this.#core.env.nowMs)
    follower.advance()
    this.#advanceCommit()
    this.#advanceLeadershipTransfer()
    this.#advanceMembers()
    this.#runReads()
  }

  receiveMismatch(from: PeerId, message: MessageTo<'mismatch'>): void {
    const follower = this.#recordReply(from, message.incarnation)
    follower?.receiveMismatch(message)
    follower?.advance()
  }

  receiveChunkAck(from: PeerId, message: MessageTo<'chunk-ack'>): void {
    const follower = this.#recordReply(from, message.incarnation)
    follower?.receiveChunkAck(message)
    follower?.advance()
  }

  /** Counts the leader's newly durable entries towards the quorum. */
  onSaved(): void {
    if (this.#core.isSoleVoter) this.advance()
    this.#advanceCommit()
  }

  onApplied(index: number, outcome: Parameters<Settle>[0]): void {
    this.#proposals.settle(index, outcome)
  }

  /** Resumes the reads and membership changes that were waiting for a commit. */
  onCommitted(): void {
    if (this.#changes.hasCommittedInTerm()) for (const read of this.#deferredReads.splice(0)) this.#confirm(read)
    this.#changes.settle()
    this.#advanceMembers()
    this.#runReads()
  }

  /** Resumes the reads that were waiting for entries to be applied. */
  onCurrent(): void {
    this.#runReads()
  }

  get #heartbeat(): Heartbeat {
    const { group, term, commitIndex } = this.#core
    return { group, term, round: this.#round, commit: commitIndex }
  }

  #append(content: EntryContent, settle?: Settle): void {
    const passedMs = Math.floor(this.#core.env.nowMs - this.#beganMs)
    const entry = this.#core.append(content, this.#beganAtMs + passedMs)
    if (settle) this.#proposals.add(entry, this.#core.log.weightAt(entry.index), settle)
    if (entry.type === 'members') this.#syncFollowers()
  }

  /** Matches the set of followers to the newest configuration, which takes effect as soon as it is in the log. */
  #syncFollowers(): void {
    const peers = peersOf(this.#core.log.configuration).filter((peer) => peer !== this.#core.self)
    for (const [peer, follower] of this.#followers)
      if (!peers.includes(peer)) {
        follower.end()
        this.#followers.delete(peer)
      }
    for (const peer of peers)
      if (!this.#followers.has(peer))
        this.#followers.set(peer, new Replication(peer, this.#core, this.#appends, this.#advanceAfter))
  }

  #recordReply(from: PeerId, incarnation: number): Replication | undefined {
    const follower = this.#followers.get(from)
    if (follower === undefined) return undefined
    const { progress } = follower
    const beforeMs = this.#heardMs
    progress.heardMs = this.#core.env.nowMs
    if (this.#heardMs > beforeMs) this.#core.electionTimeout.recordPause(progress.heardMs - beforeMs)
    if (progress.incarnation === undefined) progress.incarnation = incarnation
    else if (progress.incarnation !== incarnation) progress.forget(incarnation, this.#core.log.lastIndex + 1)
    return follower
  }

  /** Commits the highest index that is durable on a majority, if its entry is from this term (paper 5.3). */
  #advanceCommit(): void {
    const quorumIndex = this.#quorumValue(
      ({ match }) => match,
      () => this.#core.writer.durableIndex,
    )
    const index = Math.min(quorumIndex, this.secondCopyIndex)
    if (index <= this.#core.commitIndex || !this.mayCommit(index)) return
    for (const follower of this.#followers.values()) follower.isSpare = follower.progress.match < index
    this.#core.commit(index)
  }

  /** The last index that a sole voter may commit. It waits for a standby whenever one is in sync, as Kafka does. */
  get secondCopyIndex(): number {
    if (this.#core.log.configuration.voters.length > 1) return Infinity
    const matches = this.syncedStandbys.map((peer) => this.#followers.get(peer)?.progress.match ?? 0)
    return matches.length > 0 ? Math.max(...matches) : Infinity
  }

  /**
   * Returns whether an entry can be committed by counting replicas, which is safe only in its own term (paper 5.4.2,
   * figure 8).
   */
  mayCommit(index: number): boolean {
    return this.#core.log.termAt(index) === this.#core.term
  }

  #confirm(read: () => void): void {
    const confirmed = this.#confirmedRound
    // Reads that arrive while a round is in flight share the next round.
    this.#reads.add({ round: this.#round + 1, index: this.#core.commitIndex, run: read })
    if (confirmed === this.#round) this.#broadcastHeartbeat()
    this.#runReads()
  }

  /** Starts a heartbeat round immediately to confirm leadership. */
  #broadcastHeartbeat(): void {
    this.#round++
    for (const { peer } of this.#followers.values())
      this.#core.env.send(peer, { type: 'beats', beats: [this.#heartbeat] })
  }

  #runReads(): void {
    if (this.#reads.isEmpty) return
    if (this.#reads.roundWanted > this.#round && this.#confirmedRound === this.#round) this.#broadcastHeartbeat()
    if (!this.#core.isRestoring) this.#reads.run(this.#confirmedRound, this.#core.machine.appliedIndex)
  }

  /** The newest heartbeat round acknowledged by a majority. */
  get #confirmedRound(): number {
    return this.#quorumValue(
      ({ round }) => round,
      () => this.#round,
    )
  }

  #advanceMembers(): void {
    if (this.#leadershipTransfer || this.#isStopped) return
    const step = this.#core.isStandby ? this.#planResignation() : this.#changes.next()
    if (step?.type === 'configure') this.#append({ type: 'members', configuration: step.configuration })
    else if (step) this.handOver(step.to, () => {})
  }

  /** Passes the leadership to a voter. A standby can win an election while its demotion is not known to be committed. */
  #planResignation(): MemberStep | undefined {
    const to = this.transferee
    return to !== undefined && this.#changes.mayChange() ? { type: 'transfer', to } : undefined
  }

  #advanceLeadershipTransfer(): void {
    if (this.#leadershipTransfer === undefined) return
    const { to } = this.#leadershipTransfer
    const { log, group, term } = this.#core
    if (this.#followers.get(to)?.progress.match === log.lastIndex)
      this.#core.send(to, { type: 'take-over', group, term })
  }

  /** Returns the highest value reached by a majority of voters. A voter whose incarnation changed counts as 0. */
  #quorumValue(of: (progress: Progress) => number, own: () => number): number {
    const numbers = this.#core.log.configuration.voters.map((voter) => this.#valueOf(voter, of, own) ?? 0)
    return median(numbers)
  }

  /** When a majority was last heard from. A voter that has not replied yet gets the usual timeout to do so. */
  get #heardMs(): number {
    const { env, log, self, incarnation: own } = this.#core
    const heard = log.configuration.voters.map(({ peer, incarnation }) => {
      const progress = this.#followers.get(peer)?.progress
      const known = peer === self ? own : (progress?.incarnation ?? incarnation)
      if (known !== incarnation) return 0
      return peer === self ? env.nowMs : (progress?.heardMs ?? 0)
    })
    return median(heard)
  }

  #valueOf<Value>(
    { peer, incarnation }: Voter,
    of: (progress: Progress) => Value,
    own: () => Value,
  ): Value | undefined {
    if (peer === this.#core.self) return incarnation === this.#core.incarnation ? own() : undefined
    const progress = this.#followers.get(peer)?.progress
    return progress?.incarnation === incarnation ? of(progress) : undefined
  }
}

/** Returns the highest value that a majority of `numbers` reaches. */
function median(numbers: readonly number[]): number {
  // This runs on every ack, and for so few values counting is faster than sorting.
  let reached = 0
  for (const number of numbers) {
    let count = 0
    for (const other of numbers) if (other >= number) count++
    if (number > reached && 2 * count > numbers.length) reached = number
  }
  return reached
}
