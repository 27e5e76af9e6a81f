import { setTimeout as pause } from 'node:timers/promises'
import type { Discovery, PeerId } from '../../../overlay/index.ts'
import type { Network, Reach } from '../../net/index.ts'
import type { DoctorReply, NetCheck } from '../../api/index.ts'
import type { ClientDiscovery } from '../../gateway/index.ts'
import type { PluginHost } from '../../host/index.ts'
import type { Reconnection } from '../reconnect/index.ts'

type Check = DoctorReply['checks'][number]

/** How many nodes get a direct connection as a test, and how long each has to answer. */
const DIALED_COUNT_MAX = 16
const DIAL_MS = 8_000

export interface NetCheckDependencies {
  readonly discovery: Discovery
  readonly network: Network
  readonly reconnection: Reconnection
  /** Set on a client. */
  readonly client?: ClientDiscovery | undefined
}

/** Tests the peer port, the announced URLs, direct connections and the plugins' own connections, for `roost node net check`. */
export async function checkNetwork(parts: NetCheckDependencies & { readonly plugins: PluginHost }): Promise<NetCheck> {
  const { network, plugins, reconnection } = parts
  const [reach, urls, ofPaths, ...ofPlugins] = await Promise.all([
    network.checkReach(),
    network.checkUrls(),
    checkDirectPaths(parts),
    ...plugins.all().map(async ({ running }) => running.checkNetwork?.() ?? []),
  ])
  const ofUrls = urls.map(({ url, problem }): Check =>
    problem === undefined
      ? { name: 'url', state: 'ok', detail: `${url} accepts WebSockets` }
      : {
          name: 'url',
          state: 'warning',
          detail: `${url} fails from this machine: ${problem}`,
          hint: 'check the reverse proxy; see docs/operations/deploy.md#networks',
        },
  )
  return {
    ...describeReach(reach, parts),
    connections: [...network.paths()].map(([id, path]) => {
      const via = network.links.viaOf(id)
      return {
        id,
        name: reconnection.nameOf(id),
        path,
        ...(via && { via: { id: via, name: reconnection.nameOf(via) } }),
      }
    }),
    checks: [...checkPort(reach, parts), ...ofUrls, ...ofPaths, ...ofPlugins.flat()],
  }
}

async function checkDirectPaths({ discovery, network }: NetCheckDependencies): Promise<Check[]> {
  const peers = discovery.list().filter(({ id, state }) => id !== network.self && state === 'alive')
  const checks = peers.slice(0, DIALED_COUNT_MAX).map(async ({ id, name: peer }): Promise<Check[]> => {
    // Other checks report a node that does not answer at all.
    const path = await Promise.race([
      network.checkDirect(id).catch(() => undefined),
      pause(DIAL_MS, undefined, { ref: false }),
    ])
    if (path === undefined) return []
    const name = 'files'
    if (path.isOpen) return [{ name, state: 'ok', detail: `${peer}: direct, on port ${path.port}` }]
    const problem = path.port === undefined ? 'no direct TCP address' : `port ${path.port} is blocked`
    const detail = `${peer}: ${problem}; transfers share the peer connection, which is slower`
    const hint = 'for faster transfers, allow TCP connections from this machine to the peer ports of those nodes'
    return [{ name, state: 'warning', detail, hint }]
  })
  return (await Promise.all(checks)).flat()
}

function checkPort({ witnesses }: Reach, { network, reconnection }: NetCheckDependencies): Check[] {
  const [endpoint] = network.peerPort.endpoints()
  const names = witnesses.filter(({ answer }) => answer === 'not-reached').map(({ peer }) => reconnection.nameOf(peer))
  if (endpoint === undefined || names.length === 0) return []
  return [{ name: 'port', state: 'warning', detail: `TCP port ${endpoint.port} is blocked for ${names.join(', ')}` }]
}

/** Describes how other nodes reach this one, with a hint if that could be improved. */
export function describeReach(reach: Reach, { network, client, reconnection }: NetCheckDependencies): NetCheck {
  if (client) return describeClient(client.lastGateway?.name)
  const nameOf = (id: PeerId): string => reconnection.nameOf(id)
  const { addresses, relays, witnesses, relayedPeersCount } = reach
  // A node that knows of peers but has no connection is cut off, even if it has never reached any.
  const isLost = reconnection.unreached().length > 0
  const state = isLost ? 'cut-off' : network.connected().length === 0 ? 'unknown' : reach.state
  const hint = isLost ? reconnection.shutdownHint() : undefined
  return {
    state,
    ...describeState({ ...reach, state }, isLost, relays.map(nameOf)),
    ...(hint !== undefined && { hint }),
    addresses: [...addresses],
    relays: relays.map((id) => ({ id, name: nameOf(id) })),
    relayedPeersCount,
    witnesses: witnesses.map(({ peer, answer, host }) => ({
      id: peer,
      name: nameOf(peer),
      answer,
      ...(host !== undefined && { host }),
    })),
  }
}

/** Reports reachability as a `roost doctor` check. */
export function checkReach(parts: NetCheckDependencies): Check {
  const reach = parts.network.reach()
  const { state, detail, hint } = describeReach(reach, parts)
  // A node that has had no peer since it started may just be the first one up.
  const severity = reach.state === 'unknown' && !parts.client ? 'warning' : 'failed'
  return {
    name: 'reach',
    state: state === 'cut-off' ? severity : 'ok',
    detail: `${state}: ${detail}`,
    ...(hint !== undefined && { hint }),
  }
}

function describeClient(gateway: string | undefined): NetCheck {
  const none = { addresses: [], relays: [], relayedPeersCount: 0, witnesses: [] }
  if (gateway !== undefined) return { ...none, state: 'client', detail: `only dials out; its gateway is ${gateway}` }
  return { ...none, state: 'cut-off', ...describeState({ state: 'cut-off', witnesses: [] }, true, []) }
}

function describeState(
  { state, witnesses }: Pick<Reach, 'state' | 'witnesses'>,
  isLost: boolean,
  relays: readonly string[],
): Pick<NetCheck, 'detail' | 'hint'> {
  const reached = witnesses.filter(({ answer }) => answer === 'reached').length
  const asked = witnesses.filter(({ answer }) => answer !== 'silent').length
  const openPort = "open the daemon's port in the firewall, or forward it to this machine on the router"
  switch (state) {
    case 'reachable':
      return {
        detail:
          asked === 0 ? 'other nodes have connected to this node' : `${reached} of ${asked} nodes reached this node`,
      }
    case 'relayed':
      return {
        detail: `other nodes connect through ${relays.join(' and ')} because they cannot dial this node; all features work, except jobs that span this and other machines`,
        hint: `for better performance, ${openPort}`,
      }
    case 'cut-off':
      return isLost
        ? {
            detail: 'no other node is connected',
            hint: "check this machine's network and its outbound firewall rules; if the other nodes have moved, run `roost node net connect HOST[:PORT]`",
          }
        : {
            detail: 'other nodes cannot dial this node, and no relay is available',
            hint: `${openPort}; or do that for any other node, which then acts as a relay`,
          }
    case 'unknown':
      return {
        detail: 'no other node has tested the connection yet',
        hint: 'run `roost invite` to add a machine; the result is known a few seconds after it connects',
      }
  }
}
