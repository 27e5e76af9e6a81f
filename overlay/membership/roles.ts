import { keyOf, peerKey, versionHash, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'

/**
 * Assigns the members of a large group to their roles in handling one failure. The assignment uses rendezvous hashing
 * (Thaler and Ravishankar 1998), so members with similar tables agree on it without exchanging messages.
 */

/** Returns the `count` members that confirm or clear the suspicions about a peer. */
export function confirmersOf(suspect: PeerId, members: readonly Descriptor[], count: number): PeerId[] {
  const salt = peerKey(suspect) >>> 1
  const lowest: { readonly peer: PeerId; readonly rank: number }[] = []
  for (const member of members) {
    const rank = versionHash(keyOf(member), salt)
    if ((lowest.length === count && rank >= lowest[count - 1]!.rank) || member.peer === suspect) continue
    lowest.splice(lowest.findLastIndex((other) => other.rank < rank) + 1, 0, { peer: member.peer, rank })
    if (lowest.length > count) lowest.pop()
  }
  return lowest.map(({ peer }) => peer)
}

/** Returns the number of key bits that divide n members into about sqrt(n) subgroups. */
export function subgroupBits(memberCount: number): number {
  return Math.round(Math.log2(memberCount + 1) / 2)
}

/** Returns a member's subgroup. Uses the key's low bits, because a home cell shares the high ones. */
export function subgroupOf(member: Descriptor, bits: number): number {
  return keyOf(member) & ((1 << bits) - 1)
}

/** Returns one member of each subgroup, which relays a peer's death to the rest of it. */
export function relaysOf(dead: PeerId, members: readonly Descriptor[], bits: number): PeerId[] {
  const salt = ~peerKey(dead) >>> 1
  const relays: { readonly peer: PeerId; readonly rank: number }[] = []
  for (const member of members) {
    const subgroup = subgroupOf(member, bits)
    const rank = versionHash(keyOf(member), salt)
    if (rank < (relays[subgroup]?.rank ?? Infinity)) relays[subgroup] = { peer: member.peer, rank }
  }
  return relays.flatMap(({ peer }) => peer)
}
