import type { NodeInfo, PluginCheck } from '../../overlay/contract/index.ts'
import type { TransportDependencies } from './transport.ts'
import { Connection } from './connection.ts'
import { endpointsOf } from './hosts.ts'
import type { PeerRoutes } from './peer-routes.ts'

const PEERS_COUNT_MAX = 16
const INVITATION_MS = 5_000

/** Opens an object connection to each of up to 16 live nodes, and reports those whose port is blocked. */
export async function checkPaths(
  { self, nodes }: TransportDependencies['host'],
  routes: PeerRoutes,
): Promise<PluginCheck[]> {
  const peers = nodes.list().filter(({ id, state }) => id !== self && state === 'alive')
  return (await Promise.all(peers.slice(0, PEERS_COUNT_MAX).map((peer) => checkPath(peer, routes)))).flat()
}

async function checkPath({ id, name: peer, addresses }: NodeInfo, routes: PeerRoutes): Promise<PluginCheck[]> {
  // A node that does not answer may not run this plugin.
  const invitation = await routes.invitation(id, AbortSignal.timeout(INVITATION_MS)).catch(() => undefined)
  if (invitation === undefined) return []
  const endpoints = endpointsOf(addresses)
  const attempts = await Promise.allSettled(
    endpoints.map(async (endpoint) => (await Connection.open(endpoint, invitation)).close()),
  )
  const open = endpoints.find((_, index) => attempts[index]?.status === 'fulfilled')
  const name = 'files'
  if (open) return [{ name, state: 'ok', detail: `${peer}: direct, on port ${open.port}` }]
  const problem = endpoints[0] ? `port ${endpoints[0].port} is blocked` : 'no direct TCP address'
  const detail = `${peer}: ${problem}; transfers share the peer connection, which is slower`
  const hint = 'for faster transfers, allow TCP connections from this machine to the peer ports of those nodes'
  return [{ name, state: 'warning', detail, hint }]
}
