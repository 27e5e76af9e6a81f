// Moves a group's votes to the members that are up (Jajodia and Mutchler, "Dynamic Voting Algorithms for Maintaining the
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

  /** Returns the next step towards `chosen`. It never makes the group depend on a member that is not in sync. */
  next(configuration: GroupConfiguration, chosen: readonly PeerId[]): MemberStep | undefined {
    const { self } = this.#core
    const [best] = chosen
    if (best === undefined || !this.#isInSync(best)) return undefined
    const { voters, learners } = configuration
    const isSettled = chosen.length === voters.length && voters.every(({ peer }) => chosen.includes(peer))
    if (isSettled && chosen.includes(self)) return undefined
    const surplus = voters.map(({ peer }) => peer).filter((peer) => peer !== self && !chosen.includes(peer))
    const demotable = learners.length < LEARNERS_MAX ? surplus : []
    const missing = chosen.filter((peer) => !isVoter(configuration, peer)).flatMap((peer) => this.#toVoter(peer) ?? [])
    const options = [
      ...demotable.filter((peer) => !this.#isInSync(peer)).map((peer) => demote(configuration, peer)),
      // Only a sole voter may promote several at once; see `MemberChanges`.
      ...(missing.length > 0 ? [promote(configuration, voters.length === 1 ? missing : missing.slice(0, 1))] : []),
      ...demotable.map((peer) => demote(configuration, peer)),
    ]
    const inSync = new Set(replicasOf(configuration).filter((peer) => this.#isInSync(peer)))
    const next = options.find((option) => isMajority(option, inSync))
    if (next) return { type: 'configure', configuration: next }
    // The successor takes this leader's vote away.
    return chosen.includes(self) || !isVoter(configuration, best) ? undefined : { type: 'transfer', to: best }
  }

  #toCandidate(peer: PeerId, configuration: GroupConfiguration): VoteCandidate | undefined {
    const { self, env, options, isDeparting } = this.#core
    const candidate = {
      peer,
      isVoter: isVoter(configuration, peer),
      isLeader: peer === self,
      isInSync: this.#isInSync(peer),
      isFavoured: this.#favoured?.peer === peer && env.nowMs < this.#favoured.untilMs,
    }
    if (peer === self) return isDeparting ? undefined : candidate
    const progress = this.#progressOf(peer)
    if (!progress || progress.isDeparting) return undefined
    const isUp = candidate.isVoter ? env.nowMs - progress.heardMs < options.silentVoterMs : candidate.isInSync
    return isUp ? candidate : undefined
  }

  #isInSync(peer: PeerId): boolean {
    const { self, env, options } = this.#core
    return peer === self || env.nowMs - (this.#progressOf(peer)?.syncedMs ?? -Infinity) < options.lagMsMax
  }

  #toVoter(peer: PeerId): Voter | undefined {
    const incarnation = this.#progressOf(peer)?.incarnation
    return incarnation === undefined ? undefined : { peer, incarnation }
  }
}

/** Gives learners a vote. */
export function promote(configuration: GroupConfiguration, fresh: readonly Voter[]): GroupConfiguration {
  const rest = fresh.reduce((left, { peer }) => without(left, peer), configuration)
  return { ...rest, voters: [...rest.voters, ...fresh] }
}

/** Marks learners as standbys. The first use also records the group's home. */
export function addStandbys(configuration: GroupConfiguration, peers: readonly PeerId[]): GroupConfiguration {
  const { voters, standbys = [], home = voters[0]?.peer } = configuration
  return { ...configuration, standbys: [...standbys, ...peers], ...(home !== undefined && { home }) }
}

/** Removes a member, whatever its role. */
export function without(configuration: GroupConfiguration, gone: PeerId): GroupConfiguration {
  const { voters, learners, standbys } = configuration
  return {
    ...configuration,
    voters: voters.filter(({ peer }) => peer !== gone),
    learners: learners.filter((peer) => peer !== gone),
    ...(standbys && { standbys: standbys.filter((peer) => peer !== gone) }),
  }
}

function demote(configuration: GroupConfiguration, demoted: PeerId): GroupConfiguration {
  return {
    ...addStandbys(configuration, [demoted]),
    voters: configuration.voters.filter(({ peer }) => peer !== demoted),
    learners: [...configuration.learners, demoted],
  }
}
