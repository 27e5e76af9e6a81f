/** Matches a plain TCP multiaddr such as `/ip4/10.0.0.7/tcp/4510/p2p/...`: no relay and no WebSocket. */
const DIRECT = /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/(\d+)(?:\/p2p\/\w+)?$/

const HOSTS_COUNT_MAX = 4

export interface ObjectEndpoint {
  readonly host: string
  readonly port: number
}

/**
 * Returns where to reach a node's listener, best first. The peer port comes from the multiaddrs, because a router may
 * forward it from another number.
 */
export function endpointsOf(addresses: readonly string[]): ObjectEndpoint[] {
  return addresses
    .flatMap((address) => {
      const [, host, digits] = DIRECT.exec(address) ?? []
      return host === undefined ? [] : [{ host, port: Number(digits) }]
    })
    .slice(0, HOSTS_COUNT_MAX)
}
