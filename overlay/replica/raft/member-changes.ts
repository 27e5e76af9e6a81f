import type { PeerId } from '../../env/index.ts'
import type { ReplicaCore } from './core.ts'
import {
  isVoter,
  joinersOf,
  LEARNERS_MAX,
  peersOf,
  replicasOf,
  VOTERS_MAX,
  type GroupConfiguration,
  type Voter,
  type VoterChoice,
} from '../model/index.ts'
import { addStandbys, DynamicVotes, promote, without, type MemberStep } from './dynamic-votes.ts'
import type { Progress } from './progress.ts'

export interface MemberChange {
  readonly action: 'add' | 'remove'
  readonly peer: PeerId
  readonly votersCountMin?: number
}

/**
 * The outcome of a change: `refused` if the group is full or would be too small, or if a new member was removed before
 * its promotion; `abandoned` if leadership was lost or the queue overflowed, so that the caller must ask again.
 */
export type ChangeOutcome = 'done' | 'refused' | 'abandoned'

interface Waiting extends MemberChange {
  readonly settle: (end: ChangeOutcome) => void
}

/**
 * The limit on queued membership changes. The oldest gives way, because the retries of an addition whose node is down
 * would otherwise keep out its removal.
 */
const CHANGE_COUNT_MAX = 16

/**
 * Changes the membership one server at a time, so that the old and new majorities overlap (dissertation 4.1). Each
 * change waits for the previous one to commit. The first waits for an entry of the leader's own term, or changes by two
 * leaders could conflict (Ongaro's 2015 correction on raft-dev).
 *
 * A sole voter promotes all learners at once. Otherwise a slow or failed second voter would block the group before a
 * third could be added. This is safe because the leader alone forms every earlier majority, provided that it cannot
 * lose the change in a crash. It therefore sends only durable entries (`sendableIndex`).
 *
 * A new member is a non-voting learner until it has caught up (4.2.1). A voter that lost its disk is demoted to a
 * learner and rejoins with its new incarnation. If the group has a `VoteRule`, `DynamicVotes` decides who votes.
 */
export class MemberChanges {
  readonly votes: DynamicVotes
  readonly #core: ReplicaCore
  readonly #progressOf: (peer: PeerId) => Progress | undefined
  readonly #waiting: Waiting[] = []
  /** Whether to check the votes. Doing so on every ack would be wasteful. */
  isReviewDue = true

  constructor(core: ReplicaCore, progressOf: (peer: PeerId) => Progress | undefined) {
    this.#core = core
    this.#progressOf = progressOf
    this.votes = new DynamicVotes(core, progressOf)
  }

  request(change: MemberChange, settle: (end: ChangeOutcome) => void): void {
    if (this.#waiting.length >= CHANGE_COUNT_MAX) this.#waiting.shift()?.settle('abandoned')
    this.#waiting.push({ ...change, settle })
  }

  /** Returns the next step, or undefined if there is none yet. */
  next(): MemberStep | undefined {
    if (!this.mayChange()) return undefined
    const { configuration } = this.#core.log
    const changed = this.#demoteResetVoter(configuration) ?? this.#applyRequestedChange(configuration)
    const step = toStep(changed) ?? this.#reviewVotes(configuration)
    this.isReviewDue = step !== undefined
    return step
  }

  /** Returns whether another member could take this leader's vote, now or once it has caught up. */
  hasSuccessor(silentMsMax: number = this.#core.options.electionMsMax): boolean {
    const { log, env, self, voterChoice } = this.#core
    const isStaying = (peer: PeerId): boolean => {
      const progress = this.#progressOf(peer)
      return (
        peer !== self && progress !== undefined && !progress.departure && env.nowMs - progress.heardMs < silentMsMax
      )
    }
    return voterChoice !== undefined && peersOf(log.configuration).some(isStaying)
  }

  /** Returns whether the group needs a departing member, or undefined until the votes are where they should be. */
  needs(peer: PeerId): boolean | undefined {
    const { log, voterChoice } = this.#core
    const { configuration } = log
    if (!voterChoice || !this.mayChange()) return undefined
    const isSettled = this.votes.isSettled(configuration, this.votes.choose(configuration, voterChoice, this.#leaving))
    if (!isSettled) return undefined
    const hasMajority = !isVoter(configuration, peer) || this.votes.hasStayingMajority(configuration)
    return hasMajority === undefined ? undefined : !hasMajority
  }

  /** Returns whether no change is in progress and an entry of this term has been committed. */
  mayChange(): boolean {
    return !this.hasPendingChange() && this.hasCommittedInTerm()
  }

  hasPendingChange(): boolean {
    return this.#core.log.configurationIndex > this.#core.commitIndex
  }

  /** Returns whether an entry of this term, and hence every earlier entry, is committed. */
  hasCommittedInTerm(): boolean {
    const { log, commitIndex, term } = this.#core
    return log.termAt(commitIndex) === term
  }

  /** Completes the requests that the committed configuration satisfies. */
  settle(): void {
    const { log, commitIndex } = this.#core
    const { configuration } = log.configurationAt(commitIndex)
    for (const change of [...this.#waiting])
      if (isMade(change, configuration)) {
        this.#waiting.splice(this.#waiting.indexOf(change), 1)
        change.settle('done')
      }
  }

  abandon(): void {
    for (const { settle } of this.#waiting.splice(0)) settle('abandoned')
  }

  #reviewVotes(configuration: GroupConfiguration): MemberStep | undefined {
    if (!this.isReviewDue && joinersOf(configuration).length === 0) return undefined
    const choice = this.#core.voterChoice
    return choice ? this.#moveVotes(configuration, choice) : toStep(this.#promoteLearners(configuration))
  }

  /** Admits the learners that have caught up in the same entry that gives them a vote, if they are to have one. */
  #moveVotes(configuration: GroupConfiguration, choice: VoterChoice): MemberStep | undefined {
    const ready = this.#listReady(configuration, joinersOf(configuration))
    const admitted = ready.length > 0 ? addStandbys(configuration, ready) : undefined
    const current = admitted ?? configuration
    const step = this.votes.next(current, this.votes.choose(current, choice, this.#leaving))
    return step ?? toStep(admitted)
  }

  get #leaving(): PeerId[] {
    return this.#waiting.filter(({ action }) => action === 'remove').map(({ peer }) => peer)
  }

  #demoteResetVoter(configuration: GroupConfiguration): GroupConfiguration | undefined {
    const { voters, learners } = configuration
    const resetVoter = voters.find(({ peer, incarnation }) => {
      const known = this.#progressOf(peer)?.incarnation
      return known !== undefined && known !== incarnation
    })
    if (resetVoter === undefined || learners.length >= LEARNERS_MAX) return undefined
    return { ...without(configuration, resetVoter.peer), learners: [...learners, resetVoter.peer] }
  }

  #applyRequestedChange(configuration: GroupConfiguration): GroupConfiguration | undefined {
    const { voters, learners } = configuration
    for (const change of [...this.#waiting]) {
      const { action, peer, votersCountMin = 1 } = change
      const isMember = peersOf(configuration).includes(peer)
      if (action === 'add' && !isMember) {
        if (voters.length + learners.length < VOTERS_MAX && learners.length < LEARNERS_MAX)
          return { ...configuration, learners: [...learners, peer] }
        this.#refuse(change)
      } else if (action === 'remove' && isMember) {
        const replicas = replicasOf(configuration)
        const isLastVoter = voters.length === 1 && isVoter(configuration, peer)
        const isTooSmall = replicas.includes(peer) && replicas.length <= votersCountMin
        // Removing the last voter would destroy the group, so that request waits until a standby has a vote.
        if (isTooSmall || (isLastVoter && !this.hasSuccessor())) this.#refuse(change)
        else if (!isLastVoter) {
          this.#cancelAdditions(peer)
          return without(configuration, peer)
        }
      }
    }
    return undefined
  }

  #promoteLearners(configuration: GroupConfiguration): GroupConfiguration | undefined {
    const { voters, learners } = configuration
    const countMax = Math.min(voters.length === 1 ? VOTERS_MAX : 1, VOTERS_MAX - voters.length)
    const fresh = this.#listReady(configuration, learners).slice(0, countMax)
    return fresh.length > 0 ? promote(configuration, fresh) : undefined
  }

  /** Lists the learners that have caught up. A sole voter waits for the others, to promote all together. */
  #listReady({ voters }: GroupConfiguration, learners: readonly PeerId[]): Voter[] {
    const ready = learners.flatMap((peer) => {
      const progress = this.#progressOf(peer)
      const isReady = progress?.incarnation !== undefined && this.#hasCaughtUp(progress)
      return isReady ? [{ peer, incarnation: progress.incarnation! }] : []
    })
    const isPending = (peer: PeerId): boolean => !ready.some((voter) => voter.peer === peer) && this.#isAwaited(peer)
    return voters.length === 1 && learners.some(isPending) ? [] : ready
  }

  /** Returns whether a learner is worth waiting for: it responded within the longest possible election timeout. */
  #isAwaited(peer: PeerId): boolean {
    const { env, options } = this.#core
    const heardMs = this.#progressOf(peer)?.heardMs ?? -Infinity
    return env.nowMs - heardMs < options.electionBackoffMax * options.electionMsMax
  }

  /** Tracks catch-up in rounds. A learner has caught up when a round takes less than the minimum election timeout. */
  #hasCaughtUp(progress: Progress): boolean {
    const { log, env, electionTimeout } = this.#core
    const { catchUp } = progress
    // A standby that sleeps through an idle log would otherwise seem to keep up.
    if (env.nowMs - progress.heardMs > electionTimeout.electionMsMax) return false
    if (catchUp && progress.match < catchUp.index) return false
    if (catchUp && env.nowMs - catchUp.beganMs < electionTimeout.electionMsMin) return true
    progress.catchUp = { index: log.lastIndex, beganMs: env.nowMs }
    return false
  }

  /** Refuses the requests that wait for a learner's promotion. They would add it again as soon as it is removed. */
  #cancelAdditions(peer: PeerId): void {
    for (const change of this.#waiting.filter((one) => one.action === 'add' && one.peer === peer)) this.#refuse(change)
  }

  #refuse(change: Waiting): void {
    this.#waiting.splice(this.#waiting.indexOf(change), 1)
    change.settle('refused')
  }
}

function isMade({ action, peer }: MemberChange, configuration: GroupConfiguration): boolean {
  return action === 'add' ? replicasOf(configuration).includes(peer) : !peersOf(configuration).includes(peer)
}

function toStep(configuration: GroupConfiguration | undefined): MemberStep | undefined {
  return configuration && { type: 'configure', configuration }
}
