// The part of the placement rule that decides which of a group's replicas vote: with a server, you need the server, and
// among equal machines, you need a majority. The Raft leader applies it within a heartbeat, whereas `ReplicaPlacement`
// moves the replicas themselves, which takes a copy of the state.
//
// Fewer votes help only if they go to machines that stay up. Among equal machines, the last voter is as likely to be
// missing next as any other, and the rest then cannot form a majority.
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
        isDispensable: hooks.isDispensable?.(name, candidate.peer) ?? false,
      })),
    )
}

/** Asks a group's kind whether this node is using the group. Returns undefined if the kind has no opinion. */
export function isGroupInUse(group: string, hooks: GroupHooks | undefined): boolean | undefined {
  return hooks?.isInUse?.(splitGroupId(group).name)
}

/**
 * Returns whether all members advertise their availability, by which votes are given. A simulator's baseline leaves it
 * out to get fixed votes. A member that this node has not heard of since it started counts as it did before.
 */
export function allowsStandbys(nodes: KnownNodes, configuration: GroupConfiguration): boolean {
  return peersOf(configuration).every((peer) => {
    const node = nodes.get(peer)
    return node ? availabilityOf(node) !== undefined : configuration.standbys !== undefined
  })
}

interface Candidate extends VoteCandidate {
  readonly availability: Availability | undefined
  readonly isHome: boolean
  readonly mayLead: boolean
  readonly isDispensable: boolean
}

function chooseVoters(candidates: readonly Candidate[]): PeerId[] {
  const ranked = rank(candidates.map((one) => ({ ...one, isDispensable: isRelieved(one, candidates) })))
  const chosen = ranked.every(isServer) ? chooseAmongEquals(ranked) : chooseServers(ranked)
  return chosen[0]?.mayLead ? chosen.map(({ peer }) => peer) : []
}

/** Chooses voters so that machines that may sleep cannot block a server. */
function chooseServers(ranked: readonly Candidate[]): readonly Candidate[] {
  const servers = ranked.filter((one) => isServer(one) && one.mayLead && one.departure !== 'yield')
  const stayingCount = servers.filter(isStaying).length
  if (stayingCount === 0) {
    // The last server keeps the vote through its restart.
    const last = servers.filter((one) => one.isVoter && one.isResponsive).slice(0, 1)
    if (last.length > 0 && !ranked.some((one) => one.isFavoured && !one.isVoter)) return last
    return chooseAmongEquals(ranked.filter((one) => !isServer(one) || (one.isVoter && one.departure !== 'yield')))
  }
  if (servers.length >= 3) return chooseAmongEquals(ranked.filter((one) => servers.includes(one) || one.isFavoured))
  const staying = ranked.filter(isStaying)
  return staying.slice(0, oddUpTo(Math.min(staying.length, 2 * stayingCount - 1)))
}

/** Gives all members a vote, present or not, unless that would lock out the last ones that use the group. */
function chooseAmongEquals(ranked: readonly Candidate[]): readonly Candidate[] {
  const all = ranked.slice(0, oddUpTo(ranked.length))
  if (all.length <= 1) return all.filter(isStaying)
  const isMajority = (some: readonly Candidate[]): boolean => 2 * some.length > all.length
  const isSomeoneLeaving = ranked.some((one) => one.isUp && one.departure)
  // A stall must not move the votes, but a departing member cannot wait to see whether it is only that.
  const isLeft = (one: Candidate): boolean =>
    isStaying(one) && (one.isResponsive || !isSomeoneLeaving) && !(one.isDispensable && !isServer(one))
  const left = ranked.filter(isLeft)
  if (isMajority(left)) return all
  const users = left.filter((one) => one.isUsing && one.mayLead)
  if (users.length > 0) return [...new Set([...users, ...left])].slice(0, oddUpTo(left.length))
  // Departing members wait for a user that may only have stalled.
  const stalled = ranked.filter((one) => isStaying(one) && !one.isResponsive && one.isUsing && one.mayLead)
  if (stalled.length > 0 && left.length === 0) return stalled.slice(0, 1)
  return isMajority(all.filter((one) => one.isInSync)) ? all : []
}

/** Sorts the best leader first. */
function rank(candidates: readonly Candidate[]): Candidate[] {
  return candidates.toSorted((one, other) => {
    const by = (claim: (candidate: Candidate) => boolean): number => Number(claim(other)) - Number(claim(one))
    return (
      by(isStaying) ||
      by(({ mayLead }) => mayLead) ||
      by(({ isInSync }) => isInSync) ||
      by(({ isFavoured }) => isFavoured) ||
      by((candidate) => !isStaying(candidate) && candidate.isVoter) ||
      by(isServer) ||
      by(({ isDispensable }) => !isDispensable) ||
      compareAvailability(one.availability, other.availability) ||
      by(({ isHome }) => isHome) ||
      by(({ isLeader }) => isLeader) ||
      by(({ isVoter }) => isVoter)
    )
  })
}

/** Returns whether a dispensable member's work has passed to another, which is not known to be less steady. */
function isRelieved(member: Candidate, candidates: readonly Candidate[]): boolean {
  const isAsSteady = (one: Candidate): boolean =>
    isServer(one) || compareAvailability(one.availability, member.availability) <= 0
  const takesOver = (one: Candidate): boolean =>
    one !== member && isStaying(one) && one.isUsing && one.mayLead && isAsSteady(one)
  return member.isDispensable && !member.isFavoured && candidates.some(takesOver)
}

function isServer({ availability }: Candidate): boolean {
  return availability?.kind === 'always'
}

function isStaying({ isUp, departure }: Candidate): boolean {
  return isUp && !departure
}

/** Rounds down to an odd number. A group of 4 tolerates no more failures than a group of 3. */
export function oddUpTo(count: number): number {
  return count - ((count + 1) % 2)
}
