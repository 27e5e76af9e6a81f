import { hostOf, isLoopback, isPrivate, isRelayed } from './addresses.ts'

/**
 * Orders a peer's addresses for dialing: local subnets, public, relayed, other private addresses, and finally loopback.
 *
 * A peer advertises relayed addresses only if it is not generally reachable, so its private addresses probably belong
 * to another network. Loopback works only if both nodes share a machine. Ties keep the peer's own order, which decides
 * between IPv4 and IPv6.
 */
export function compareAddresses(left: string, right: string, isNear: (host: string) => boolean): -1 | 0 | 1 {
  return Math.sign(rankOf(left, isNear) - rankOf(right, isNear)) as -1 | 0 | 1
}

function rankOf(address: string, isNear: (host: string) => boolean): number {
  if (isRelayed(address)) return 2
  if (isLoopback(address)) return 4
  const host = hostOf(address)
  if (host !== undefined && isNear(host)) return 0
  return host !== undefined && isPrivate(host) ? 3 : 1
}
