// The part of the placement rule that decides which of a group's replicas vote. The Raft leader applies it within a
// heartbeat, whereas `ReplicaPlacement` moves the replicas themselves, which takes a copy of the state.
import { availabilityOf, compareAvailability, type Availability, type Nodes } from '../discovery/index.ts'
import type { PeerId } from '../env/index.ts'
import {
  peersOf,
  splitGroupId,
  type GroupConfiguration,
  type GroupHooks,
  type VoteCandidate,
  type VoterChoice,
} from '../replica/index.ts'

type KnownNodes = Pick<Nodes, 'get'>

/** Returns how a group's voters are chosen, or undefined if its kind or one of its members needs fixed votes. */
export function voterChoiceOf(
  group: string,
  configuration: GroupConfiguration,
  { nodes, hooks }: { readonly nodes: KnownNodes; readonly hooks: GroupHooks | undefined },
): VoterChoice | undefined {
  if (!hooks?.hasDynamicVotes || !allowsStandbys(nodes, configuration)) return undefined
  const { name } = splitGroupId(group)
  return (candidates) =>
    chooseVoters(
      candidates.map((candidate) => ({
        ...candidate,
        availability: availabilityOf(nodes.get(candidate.peer)),
        isHome: candidate.peer === configuration.home,
        mayLead: hooks.mayLead?.(name, candidate.peer) ?? true,
      })),
    )
}

/**
 * Returns whether all members know about standbys. An older leader would give each a vote, which is safe but defeats
 * them. A member that this node has not heard of since it started counts as it did before.
 */
export function allowsStandbys(nodes: KnownNodes, configuration: GroupConfiguration): boolean {
  return peersOf(configuration).every((peer) => {
    const node = nodes.get(peer)
    return node ? availabilityOf(node) !== undefined : configuration.standbys !== undefined
  })
}

interface RatedCandidate extends VoteCandidate {
  readonly availability: Availability | undefined
  readonly isHome: boolean
  readonly mayLead: boolean
}

/** Chooses the largest odd number of voters in which machines that sleep cannot block one that stays up. */
function chooseVoters(candidates: readonly RatedCandidate[]): PeerId[] {
  const ranked = candidates.toSorted((one, other) => {
    const by = (claim: Exclude<keyof RatedCandidate, 'peer' | 'availability'>): number =>
      Number(other[claim]) - Number(one[claim])
    const need = by('mayLead') || by('isInSync') || by('isFavoured')
    const stability = by('isHome') || by('isLeader') || by('isVoter')
    return need || compareAvailability(one.availability, other.availability) || stability
  })
  if (!ranked[0]?.mayLead) return []
  const kinds = ranked.map(({ availability }) => availability?.kind)
  const steadyCount = kinds.filter((kind) => kind !== 'sometimes').length
  const count = Math.min(ranked.length, kinds.includes('always') ? 2 * steadyCount - 1 : Infinity)
  return ranked.slice(0, oddUpTo(count)).map(({ peer }) => peer)
}

/** Rounds down to an odd number. A group of 4 tolerates no more failures than a group of 3. */
export function oddUpTo(count: number): number {
  return count - ((count + 1) % 2)
}
