// Moves a group's votes between its members (Jajodia and Mutchler, "Dynamic Voting Algorithms for Maintaining the
// Consistency of a Replicated Database", 1990). Every step is an ordinary Raft membership change, so safety depends
// neither on the rule that chooses the voters nor on timeouts. A member without a vote stays on as a standby.
import type { PeerId } from '../../env/index.ts'
import {
  isVoter,
  LEARNERS_MAX,
  replicasOf,
  type GroupConfiguration,
  type VoteCandidate,
  type Voter,
  type VoterChoice,
} from '../model/index.ts'
import type { ReplicaCore } from './core.ts'
import { isMajority } from './election.ts'
import type { Progress } from './progress.ts'

/** How long a request for the leadership counts. Its sender repeats it. */
const REQUEST_MS = 5_000

export type MemberStep =
  | { readonly type: 'configure'; readonly configuration: GroupConfiguration }
  | { readonly type: 'transfer'; readonly to: PeerId }

/** Plans one leader's steps towards the voters that the group's `VoteRule` chooses. */
export class DynamicVotes {
  readonly #core: ReplicaCore
  readonly #progressOf: (peer: PeerId) => Progress | undefined
  #favoured: { readonly peer: PeerId; readonly untilMs: number } | undefined

  constructor(core: ReplicaCore, progressOf: (peer: PeerId) => Progress | undefined) {
    this.#core = core
    this.#progressOf = progressOf
    // Two nodes that briefly disagree on the best voter would otherwise pass the leadership back and forth at full speed.
    if (core.log.configuration.voters.length > 1) this.favour(core.self, core.options.electionMsMax)
  }

  /** Makes a member the first choice for a while. */
  favour(peer: PeerId, forMs: number = REQUEST_MS): void {
    this.#favoured = { peer, untilMs: this.#core.env.nowMs + forMs }
  }

  /** Returns the members that should vote, without those in `leaving`. */
  choose(configuration: GroupConfiguration, choice: VoterChoice, leaving: readonly PeerId[]): readonly PeerId[] {
    const staying = replicasOf(configuration).filter((peer) => !leaving.includes(peer))
    return choice(staying.flatMap((peer) => this.#toCandidate(peer, configuration) ?? []))
  }

  /** Returns whether the chosen members vote, and the right one leads. */
  isSettled(configuration: GroupConfiguration, chosen: readonly PeerId[]): boolean {
    const { voters } = configuration
    const isEqual = chosen.length === voters.length && voters.every(({ peer }) => chosen.includes(peer))
    return chosen.length === 0 || (isEqual && !this.#mustResign(configuration, chosen))
  }

  /**
   * Returns whether a majority of the voters answers and is not about to go. Returns undefined if that depends on a
   * voter that has yet to answer this leader.
   */
  hasStayingMajority(configuration: GroupConfiguration): boolean | undefined {
    const staying = configuration.voters.filter(({ peer }) => {
      const candidate = this.#toCandidate(peer, configuration)
      return candidate?.isResponsive && !candidate.departure
    })
    const heard = staying.filter(
      ({ peer }) => peer === this.#core.self || this.#progressOf(peer)?.isUsing !== undefined,
    )
    if (2 * heard.length > configuration.voters.length) return true
    return 2 * staying.length > configuration.voters.length ? undefined : false
  }

  /** Returns the next step towards `chosen`. It never makes the group depend on a member that lags or may be gone. */
  next(configuration: GroupConfiguration, chosen: readonly PeerId[]): MemberStep | undefined {
    const { self } = this.#core
    const [best] = chosen
    if (best === undefined || !this.#isInSync(best) || this.isSettled(configuration, chosen)) return undefined
    const { voters, learners } = configuration
    const surplus = voters.map(({ peer }) => peer).filter((peer) => peer !== self && !chosen.includes(peer))
    const demotable = learners.length < LEARNERS_MAX ? surplus : []
    // Departing members lose their votes before any that stay, because they may vanish between two steps.
    const { departing = [], staying = [] } = Object.groupBy(demotable, (peer) =>
      this.#progressOf(peer)?.departure ? 'departing' : 'staying',
    )
    const resignsFirst = this.#core.departure !== undefined && !chosen.includes(self) && isVoter(configuration, best)
    const missing = chosen
      .filter((peer) => !isVoter(configuration, peer))
      .flatMap((peer) => this.#toVoter(peer, configuration) ?? [])
    const options = [
      ...demotable.filter((peer) => !this.#isReliable(peer)).map((peer) => demote(configuration, peer)),
      // Only a sole voter may promote several at once; see `MemberChanges`.
      ...(missing.length > 0 ? [promote(configuration, voters.length === 1 ? missing : missing.slice(0, 1))] : []),
      ...[...departing, ...(resignsFirst ? [] : staying)].map((peer) => demote(configuration, peer)),
    ]
    const reliable = new Set(replicasOf(configuration).filter((peer) => this.#isReliable(peer)))
    const next = options.find((option) => isMajority(option, reliable))
    if (next) return { type: 'configure', configuration: next }
    // The successor takes this leader's vote away, if it is to lose it.
    return this.#mustResign(configuration, chosen) && isVoter(configuration, best)
      ? { type: 'transfer', to: best }
      : undefined
  }

  /** Returns whether this leader is to lose its vote, or is departing while a majority stays. */
  #mustResign(configuration: GroupConfiguration, chosen: readonly PeerId[]): boolean {
    const { self, departure } = this.#core
    const [best = self] = chosen
    if (!chosen.includes(self)) return true
    return departure !== undefined && best !== self && this.hasStayingMajority(configuration) === true
  }

  #toCandidate(peer: PeerId, configuration: GroupConfiguration): VoteCandidate | undefined {
    const { self, env, options } = this.#core
    const progress = this.#progressOf(peer)
    const hasVote = isVoter(configuration, peer)
    if (peer !== self && !hasVote && !this.#toVoter(peer, configuration)) return undefined
    const isInSync = this.#isInSync(peer)
    const silentMs = peer === self ? 0 : env.nowMs - (progress?.heardMs ?? -Infinity)
    const isUp = hasVote ? silentMs < options.silentVoterMs : isInSync
    const state = peer === self ? this.#core : progress
    return {
      peer,
      isVoter: hasVote,
      isLeader: peer === self,
      isUp,
      isResponsive: isUp && silentMs < options.lagMsMax,
      isInSync,
      isFavoured: this.#favoured?.peer === peer && env.nowMs < this.#favoured.untilMs,
      isUsing: state?.isUsing !== false,
      departure: state?.departure,
    }
  }

  #isReliable(peer: PeerId): boolean {
    return this.#isInSync(peer) && !this.#progressOf(peer)?.isReleased
  }

  #isInSync(peer: PeerId): boolean {
    const { self, env, options } = this.#core
    return peer === self || env.nowMs - (this.#progressOf(peer)?.syncedMs ?? -Infinity) < options.lagMsMax
  }

  /** A standby that has lost its disk since it was last heard gets a vote that it can never cast, which is safe. */
  #toVoter(peer: PeerId, { incarnations }: GroupConfiguration): Voter | undefined {
    const incarnation = this.#progressOf(peer)?.incarnation
    return incarnation === undefined ? incarnations?.find((one) => one.peer === peer) : { peer, incarnation }
  }
}

/** Gives learners a vote. */
export function promote(configuration: GroupConfiguration, fresh: readonly Voter[]): GroupConfiguration {
  const rest = fresh.reduce((left, { peer }) => without(left, peer), configuration)
  return { ...rest, voters: [...rest.voters, ...fresh] }
}

/** Marks learners as standbys. The first use also records the group's home. */
export function addStandbys(configuration: GroupConfiguration, fresh: readonly Voter[]): GroupConfiguration {
  const { voters, standbys = [], incarnations = [], home = voters[0]?.peer } = configuration
  const peers = fresh.map(({ peer }) => peer)
  // A stored configuration may have incarnations of members that are no longer standbys.
  const kept = incarnations.filter(({ peer }) => standbys.includes(peer) && !peers.includes(peer))
  return {
    ...configuration,
    standbys: [...standbys, ...peers],
    incarnations: [...kept, ...fresh],
    ...(home !== undefined && { home }),
  }
}

/** Removes a member, whatever its role. */
export function without(configuration: GroupConfiguration, gone: PeerId): GroupConfiguration {
  const { voters, learners, standbys, incarnations } = configuration
  return {
    ...configuration,
    voters: voters.filter(({ peer }) => peer !== gone),
    learners: learners.filter((peer) => peer !== gone),
    ...(standbys && { standbys: standbys.filter((peer) => peer !== gone) }),
    ...(incarnations && { incarnations: incarnations.filter(({ peer }) => peer !== gone) }),
  }
}

function demote(configuration: GroupConfiguration, demoted: PeerId): GroupConfiguration {
  return {
    ...addStandbys(
      configuration,
      configuration.voters.filter(({ peer }) => peer === demoted),
    ),
    voters: configuration.voters.filter(({ peer }) => peer !== demoted),
    learners: [...configuration.learners, demoted],
  }
}
