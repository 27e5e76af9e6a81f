import type { Connection } from '@libp2p/interface'
import type { Endpoint } from '../base/index.ts'
import { socketOf } from '../transport/index.ts'

/** Matches a plain TCP multiaddr such as `/ip4/10.0.0.7/tcp/4510/p2p/...`: no relay and no WebSocket. */
const DIRECT = /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/(\d+)(?:\/p2p\/\w+)?$/

const HOSTS_COUNT_MAX = 4

/** Returns where this node has reached a peer, if it dialed this connection over plain TCP. */
export function dialedEndpointOf(connection: Connection): Endpoint | undefined {
  const { remoteAddress: host, remotePort: port } = socketOf(connection) ?? {}
  return connection.direction === 'outbound' && host && port ? { host, port } : undefined
}

/**
 * Returns where to reach a node's peer port, best first. The port comes from the multiaddrs, because a router may
 * forward it from another number.
 */
export function endpointsOf(addresses: readonly string[]): Endpoint[] {
  return addresses
    .flatMap((address) => {
      const [, host, digits] = DIRECT.exec(address) ?? []
      return host === undefined ? [] : [{ host, port: Number(digits) }]
    })
    .slice(0, HOSTS_COUNT_MAX)
}
