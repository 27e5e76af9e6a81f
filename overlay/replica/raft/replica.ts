import type { PeerId } from '../../env/index.ts'
import type { RoostError } from '../../error/index.ts'
import { ReplicaCore } from './core.ts'
import { Election, isMajority, isUpToDate } from './election.ts'
import {
  peersOf,
  type Ack,
  type AnyService,
  type DepartureKind,
  type GroupConfiguration,
  type GroupMessage,
  type Heartbeat,
  type MessageTo,
  type ReplicaEnv,
  type ReplicaOptions,
  type ReplicaStorage,
  type ReplicaTimer,
  type StoredReplica,
  type VoteRule,
} from '../model/index.ts'
import { Follower } from './follower.ts'
import { Leader } from './leader.ts'
import { SnapshotRestorer } from './snapshot-restorer.ts'
import { SnapshotReceiver } from './snapshot-receiver.ts'
import { SnapshotTaker } from './snapshot-taker.ts'
import { StateMachine } from '../state/index.ts'

/** How long after its last command a node counts as using a group, unless the group's kind knows better. */
export const IN_USE_MS = 5 * 60_000

export interface ReplicaDependencies {
  readonly env: ReplicaEnv
  readonly storage: ReplicaStorage
  readonly service: AnyService
  readonly stored: StoredReplica
  readonly voteRule: VoteRule
  /** Returns whether this node has work that depends on the group, or undefined to judge by its commands. */
  readonly isInUse?: () => boolean | undefined
  /** Distinguishes this replica's timers from those of a closed replica of the same group. */
  readonly generation: number
  /** Called when storage fails, or holds what the service cannot read. The replica must then be closed. */
  readonly onFailed: (error: RoostError) => void
  /** Called when the replica becomes leader, to start the heartbeat timer. */
  readonly onLeading: () => void
}

export interface ReplicaStatus {
  readonly role: 'leader' | 'candidate' | 'follower'
  readonly term: number
  readonly leader: PeerId | undefined
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly lastIndex: number
  readonly configuration: GroupConfiguration
}

/**
 * One Raft replica. Comments in this folder cite "the paper" (Ongaro and Ousterhout, "In Search of an Understandable
 * Consensus Algorithm", 2014) and "the dissertation" (Ongaro, "Consensus: Bridging Theory and Practice", 2014).
 *
 * This class handles the transitions between follower, candidate and leader. Each role is an object that exists only
 * while the replica has that role. Timers affect only liveness; safety depends on terms, logs and majorities.
 */
export class Replica {
  readonly core: ReplicaCore
  readonly generation: number
  readonly #onLeading: () => void
  readonly #onFailed: (error: RoostError) => void
  readonly #taker: SnapshotTaker
  readonly #receiver: SnapshotReceiver
  readonly #restorer: SnapshotRestorer
  #leadership: Leader | undefined
  #follower: Follower | undefined
  #election: Election | undefined
  /** The election deadline. If the timer fires earlier, it is rescheduled. */
  #electionDueMs = 0
  #isTimerSet = false
  #heardMs = -Infinity
  /** When this replica last stopped leading. */
  #ledMs = -Infinity
  /** When any member was last heard from, other than by a heartbeat. */
  #contactMs = -Infinity
  /** The peers heard from since the last election timeout. */
  readonly #heard = new Set<PeerId>()
  /** When a command from this node was last applied in this run. */
  #usedMs = -Infinity
  /** What the leader has said about this replica's current departure. */
  #isNeeded: boolean | undefined
  #isRemoved = false
  #committedConfigurationIndex: number
  #isApplyTimerSet = false
  #isSpareTimerSet = false

  constructor(group: string, dependencies: ReplicaDependencies, options: ReplicaOptions) {
    const { env, storage, service, stored, voteRule, isInUse, generation, onFailed, onLeading } = dependencies
    const storedIndex = stored.entries.at(-1)?.index
    this.generation = generation
    this.#onLeading = onLeading
    this.#onFailed = onFailed
    this.core = new ReplicaCore(
      group,
      stored,
      {
        env,
        storage,
        voteRule,
        machine: new StateMachine(service, storedIndex),
        isInUse: () => isInUse?.() ?? env.nowMs - this.#usedMs < IN_USE_MS,
        onFailed,
        onBuffered: () => env.wakeAfter(0, { type: 'send', group, generation }),
        onSaved: () => this.#onSaved(),
        onCommitted: () => this.#onCommitted(),
        onApplied: (entry, outcome) => {
          if (entry.type === 'command' && entry.peer === env.self && entry.index > (storedIndex ?? 0))
            this.#usedMs = env.nowMs
          this.#leadership?.onApplied(entry.index, outcome)
        },
        onMoreToApply: () => this.#setApplyTimer(),
      },
      options,
    )
    this.#committedConfigurationIndex = this.core.log.configurationAt(this.core.commitIndex).index
    this.#taker = new SnapshotTaker(this.core)
    this.#receiver = new SnapshotReceiver(this.core, {
      onBegin: () => this.#taker.cancel(),
      onInstalled: (snapshot) => this.#restorer.begin(snapshot),
    })
    this.#restorer = new SnapshotRestorer(this.core, onFailed)
  }

  get leadership(): Leader | undefined {
    return this.#leadership
  }

  get status(): ReplicaStatus {
    const { term, leader, commitIndex, machine, log } = this.core
    return {
      role: this.#leadership ? 'leader' : this.#election ? 'candidate' : 'follower',
      term,
      leader,
      commitIndex,
      appliedIndex: machine.appliedIndex,
      lastIndex: log.lastIndex,
      configuration: log.configuration,
    }
  }

  /** Announces that this node is about to stop or sleep or, without a kind, that it stays. */
  setDeparture(departure: DepartureKind | undefined): void {
    if (departure !== this.core.departure) this.#isNeeded = undefined
    this.core.departure = departure
  }

  /** Whether the group has no majority without this departing replica, or undefined until its leader has decided. */
  get isNeeded(): boolean | undefined {
    return this.#leadership ? this.#leadership.needs(this.core.self) : this.#isNeeded
  }

  /**
   * Returns whether this departing replica still has a vote that its group is likely to take over. A peer counts until
   * it has been silent for `patienceMs`, and at least for an election timeout.
   */
  isHandingOver(patienceMs: number): boolean {
    const { core } = this
    if (this.isNeeded !== undefined) return false
    const silentMsMax = Math.max(patienceMs, core.options.electionMsMax)
    if (this.#leadership) return this.#leadership.hasSuccessor(silentMsMax)
    const sinceLeaderMs = core.env.nowMs - Math.max(this.#heardMs, this.#ledMs)
    // A group that has just lost its leader can elect another, as long as its members still answer.
    const mayElect = sinceLeaderMs < 2 * patienceMs && core.env.nowMs - this.#contactMs < patienceMs
    const mayHaveLeader = sinceLeaderMs < silentMsMax || mayElect
    return mayHaveLeader && core.mayCampaign && !this.#isRemoved && core.voterChoice !== undefined
  }

  /** Whether this replica leads, or has heard from a leader within the election timeout. */
  get isLed(): boolean {
    const { env, electionTimeout } = this.core
    return this.#leadership !== undefined || env.nowMs - this.#heardMs < electionTimeout.electionMsMin
  }

  /** Returns whether any configuration in the log includes the peer. */
  knows(peer: PeerId): boolean {
    return this.core.log.knows(peer)
  }

  begin(): void {
    if (this.core.snapshot) this.#restorer.begin(this.core.snapshot)
    this.#resetElectionTimer()
    // A sole voter does not need to wait for an election timeout.
    const { voters } = this.core.log.configuration
    if (voters.length === 1 && this.core.isVoter) this.#campaign({ isPre: false, isTransfer: false })
  }

  /** Stops the replica and ignores any pending I/O. */
  end(): void {
    this.core.writer.close()
    this.#restorer.cancel()
    this.#taker.cancel()
    this.#endRole()
  }

  receive(from: PeerId, message: GroupMessage): void {
    this.#heard.add(from)
    this.#contactMs = this.core.env.nowMs
    switch (message.type) {
      case 'append':
        return this.#becomeFollower(from, message.term)?.receiveAppend(message)
      case 'chunk':
        return this.#becomeFollower(from, message.term)?.receiveChunk(message)
      case 'ask-vote':
        return this.#handleVoteRequest(from, message)
      case 'vote':
        return this.#handleVoteResponse(from, message)
      case 'mismatch':
        if (this.#isCurrent(message.term)) this.#leadership?.receiveMismatch(from, message)
        return
      case 'chunk-ack':
        if (this.#isCurrent(message.term)) this.#leadership?.receiveChunkAck(from, message)
        return
      case 'take-over':
        if (message.term === this.core.term && from === this.core.leader && this.core.isVoter)
          this.#campaign({ isPre: false, isTransfer: true })
        return
      case 'removed':
        return this.#handleRemoved(from, message.configurationIndex)
    }
  }

  /** Handles a heartbeat and returns the ack to send, if any. */
  receiveHeartbeat(from: PeerId, heartbeat: Heartbeat): Ack | undefined {
    const follower = this.#becomeFollower(from, heartbeat.term)
    if (follower && this.core.departure) this.#isNeeded = heartbeat.isNeeded
    return follower?.receiveHeartbeat(heartbeat)
  }

  receiveAck(from: PeerId, ack: Ack): void {
    this.#contactMs = this.core.env.nowMs
    if (this.#isCurrent(ack.term)) this.#leadership?.receiveAck(from, ack)
  }

  wake(timer: ReplicaTimer): void {
    if (timer.type === 'send') {
      // Send before writing locally (dissertation 10.2.1), because the round trip to the followers' disks is slower.
      this.#leadership?.advance()
      this.core.env.wakeAfter(0, { ...timer, type: 'flush' })
    } else if (timer.type === 'flush') {
      this.core.writer.flush()
      this.#leadership?.advance()
    } else if (timer.type === 'spare') {
      this.#isSpareTimerSet = false
      this.#leadership?.advance()
    } else if (timer.type === 'apply') {
      this.#isApplyTimerSet = false
      if (this.core.applyError) return this.#onFailed(this.core.applyError)
      this.core.applyMore()
      this.#leadership?.onCurrent()
      this.#maybeTakeSnapshot()
    } else {
      this.#isTimerSet = false
      this.#maybeCampaign()
    }
  }

  /** If this replica is the leader, collects its heartbeats, or steps down if it can no longer lead. */
  heartbeat(add: (to: PeerId, heartbeat: Heartbeat) => void): void {
    if (this.#leadership && !this.#leadership.heartbeat(add)) this.#stepDown()
  }

  /** Accepts `from` as the leader of `term`. Returns undefined if the term is stale or has another leader. */
  #becomeFollower(from: PeerId, term: number): Follower | undefined {
    const { core } = this
    if (term < core.term) {
      this.#rejectStaleLeader(from)
      return undefined
    }
    if (term > core.term) this.#advanceTerm(term)
    if (this.#leadership || (core.leader !== undefined && core.leader !== from)) {
      core.env.emit({ type: 'refused', group: core.group, peer: from, reason: `a second leader in term ${term}` })
      return undefined
    }
    if (this.#follower === undefined || core.leader !== from) {
      this.#election = undefined
      core.leader = from
      this.#follower = new Follower(core, from, this.#receiver)
      core.env.emit({ type: 'following', group: core.group, term, leader: from })
    } else core.electionTimeout.recordPause(core.env.nowMs - this.#heardMs)
    this.#heardMs = core.env.nowMs
    this.#isRemoved = false
    this.#resetElectionTimer()
    return this.#follower
  }

  /** Sends the current term to a stale leader. */
  #rejectStaleLeader(to: PeerId): void {
    const { group, term, incarnation, writer } = this.core
    if (writer.isHardStateDurable) this.core.sendAck(to, { group, term, round: 0, verified: 0, match: 0, incarnation })
  }

  /** Returns whether a reply belongs to the current term, after stepping down if its term is newer. */
  #isCurrent(term: number): boolean {
    if (term > this.core.term) this.#advanceTerm(term)
    return term === this.core.term
  }

  #advanceTerm(term: number): void {
    this.#endRole()
    this.core.setTermAndVote(term, undefined)
    this.#resetElectionTimer()
  }

  /** Becomes a follower with no known leader, in the same term. */
  #stepDown(): void {
    this.#endRole()
    this.core.leader = undefined
    this.#resetElectionTimer()
  }

  #endRole(): void {
    const { group, term, env } = this.core
    const leadership = this.#leadership
    this.#leadership = undefined
    this.#follower = undefined
    this.#election = undefined
    if (leadership === undefined) return
    this.#ledMs = env.nowMs
    leadership.end()
    env.emit({ type: 'following', group, term, leader: undefined })
  }

  /**
   * Handles RequestVote and PreVote. Grants one vote per term, to a candidate with an up-to-date log (paper 5.2,
   * 5.4.1), and replies once the vote is durable. Refuses candidates while a leader is active (dissertation 4.2.3),
   * except in a leadership transfer. Ignores requests addressed to an earlier incarnation.
   */
  #handleVoteRequest(from: PeerId, message: MessageTo<'ask-vote'>): void {
    const { core } = this
    const { term, pre, handed } = message
    this.#notifyIfRemoved(from)
    if (message.incarnation !== core.incarnation) return
    const hasActiveLeader =
      this.#leadership !== undefined || core.env.nowMs - this.#heardMs < core.electionTimeout.electionMsMin
    if (pre) {
      const granted = term > core.term && !hasActiveLeader && isUpToDate(core, message)
      return this.#sendVote(from, { term: granted ? term : core.term, pre, granted })
    }
    if (term > core.term) {
      if (hasActiveLeader && !handed) return
      this.#advanceTerm(term)
    }
    const granted =
      term === core.term &&
      (core.votedFor === undefined || core.votedFor === from) &&
      core.leader === undefined &&
      isUpToDate(core, message)
    if (granted && core.votedFor === undefined) {
      core.setTermAndVote(term, from)
      this.#resetElectionTimer()
    }
    this.#sendVote(from, { term: core.term, pre, granted })
  }

  #sendVote(to: PeerId, vote: { readonly term: number; readonly pre: boolean; readonly granted: boolean }): void {
    const { core } = this
    const { group, incarnation, term } = core
    core.writer.whenSaved(() => {
      if (core.term === term) core.send(to, { type: 'vote', group, incarnation, ...vote })
    })
  }

  #handleVoteResponse(from: PeerId, message: MessageTo<'vote'>): void {
    if (!message.granted && message.term > this.core.term) return this.#advanceTerm(message.term)
    const election = this.#election
    if (election === undefined) return
    election.count(from, message)
    this.#maybeBecomeLeader(election)
  }

  /** Starts a pre-vote if the election deadline has passed. */
  #maybeCampaign(): void {
    if (this.#leadership) return
    if (this.core.env.nowMs < this.#electionDueMs) return this.#setTimer()
    if (this.#follower === undefined && this.#isQuorumReachable()) this.core.electionTimeout.recordFailedElection()
    this.#heard.clear()
    if (this.core.mayCampaign && !this.#isRemoved) this.#campaign({ isPre: true, isTransfer: false })
    else if (this.core.isStandby && !this.#isRemoved) this.#probeVoters()
    else this.#resetElectionTimer()
  }

  /** Forgets a silent leader. Sends a pre-vote whose result is ignored, to learn of a removal that was missed. */
  #probeVoters(): void {
    this.#stepDown()
    new Election(this.core, { isPre: true, isTransfer: false }).begin()
  }

  /** Returns whether a majority is reachable. If not, a longer election timeout would not help. */
  #isQuorumReachable(): boolean {
    return isMajority(this.core.log.configuration, new Set([...this.#heard, this.core.self]))
  }

  #campaign(how: { readonly isPre: boolean; readonly isTransfer: boolean }): void {
    const { core } = this
    this.#endRole()
    if (!how.isPre) core.setTermAndVote(core.term + 1, core.self)
    const election = new Election(core, how)
    this.#election = election
    this.#resetElectionTimer()
    const begin = (): void => {
      if (this.#election !== election) return
      election.begin()
      this.#maybeBecomeLeader(election)
    }
    if (how.isPre) begin()
    else core.writer.whenSaved(begin)
  }

  #maybeBecomeLeader(election: Election): void {
    if (this.#election !== election || !election.isWon) return
    if (election.isPre) return this.#campaign({ isPre: false, isTransfer: false })
    const { core } = this
    this.#election = undefined
    core.leader = core.self
    this.#leadership = new Leader(core, (delayMs) => this.#setSpareTimer(delayMs))
    this.#leadership.begin()
    this.#onLeading()
    core.env.emit({ type: 'leading', group: core.group, term: core.term })
  }

  #onSaved(): void {
    this.#leadership?.onSaved()
    this.#follower?.onSaved()
  }

  #onCommitted(): void {
    this.#follower?.onCommitted()
    this.#applyCommittedConfiguration()
    this.#leadership?.onCommitted()
    this.#maybeTakeSnapshot()
  }

  #maybeTakeSnapshot(): void {
    if (!this.#receiver.isReceiving) this.#taker.maybeTake({ isNeeded: this.#leadership?.isTransferring ?? false })
  }

  /**
   * Handles a newly committed configuration. Notifies removed members; a removed leader steps down (dissertation
   * 4.2.2).
   */
  #applyCommittedConfiguration(): void {
    const { core } = this
    const { index, configuration } = core.log.configurationAt(core.commitIndex)
    if (index <= this.#committedConfigurationIndex) return
    const before = core.log.configurationAt(index - 1).configuration
    this.#committedConfigurationIndex = index
    core.env.emit({ type: 'members', group: core.group, configuration })
    const members = peersOf(configuration)
    if (this.#leadership)
      for (const peer of peersOf(before))
        if (!members.includes(peer) && peer !== core.self)
          core.send(peer, { type: 'removed', group: core.group, configurationIndex: index })
    // Compare incarnations: a node that has rejoined replays its own earlier removal from the log.
    if (core.isVoterIn(before) && !members.includes(core.self)) this.#leaveGroup()
  }

  #leaveGroup(): void {
    const { core } = this
    const transferee = this.#leadership?.transferee
    if (transferee !== undefined) core.send(transferee, { type: 'take-over', group: core.group, term: core.term })
    if (this.#leadership) this.#stepDown()
    this.#isRemoved = true
    core.env.emit({ type: 'removed', group: core.group })
  }

  /** Notifies a candidate that has missed its own removal. */
  #notifyIfRemoved(peer: PeerId): void {
    const { log, commitIndex, group } = this.core
    const { index, configuration } = log.configurationAt(commitIndex)
    if (index > 0 && !peersOf(configuration).includes(peer))
      this.core.send(peer, { type: 'removed', group, configurationIndex: index })
  }

  #handleRemoved(from: PeerId, configurationIndex: number): void {
    const { log, env, group } = this.core
    if (this.#isRemoved || !log.knows(from) || configurationIndex <= log.configurationIndex) return
    this.#isRemoved = true
    env.emit({ type: 'removed', group })
  }

  #resetElectionTimer(): void {
    const { electionMsMin, electionMsMax } = this.core.electionTimeout
    const { env } = this.core
    this.#electionDueMs = env.nowMs + electionMsMin + env.rng.below(Math.max(1, electionMsMax - electionMsMin))
    if (!this.#isTimerSet) this.#setTimer()
  }

  #setTimer(): void {
    const { env, group } = this.core
    this.#isTimerSet = true
    env.wakeAfter(Math.max(1, this.#electionDueMs - env.nowMs), {
      type: 'election',
      group,
      generation: this.generation,
    })
  }

  #setApplyTimer(): void {
    if (this.#isApplyTimerSet) return
    this.#isApplyTimerSet = true
    this.core.env.wakeAfter(0, { type: 'apply', group: this.core.group, generation: this.generation })
  }

  #setSpareTimer(delayMs: number): void {
    if (this.#isSpareTimerSet) return
    this.#isSpareTimerSet = true
    this.core.env.wakeAfter(delayMs, { type: 'spare', group: this.core.group, generation: this.generation })
  }
}
