import type { Discovery, PeerId } from '../../../overlay/index.ts'
import type { Network, Reach } from '../../net/index.ts'
import type { DoctorReply, NetCheck } from '../../surface/index.ts'
import type { ClientDiscovery } from '../../gateway/index.ts'

export interface NetCheckDependencies {
  readonly discovery: Discovery
  readonly network: Network
  /** Set on a client. */
  readonly client?: ClientDiscovery | undefined
}

/** Describes how other nodes reach this one, with a hint if that could be improved. */
export function describeReach(reach: Reach, { discovery, network, client }: NetCheckDependencies): NetCheck {
  if (client) return describeClient(client.lastGateway?.name)
  const nameOf = (id: PeerId): string => discovery.get(id)?.name ?? id
  const othersCount = discovery.list().filter(({ id, state }) => id !== network.self && state !== 'left').length
  const { addresses, relays, witnesses, relayedPeersCount } = reach
  // A node that knows of peers but has no connection is cut off, even if it has never reached any.
  const isLost = othersCount > 0 && network.connected().length === 0
  const state = isLost ? 'cut-off' : reach.state
  return {
    state,
    ...describeState({ ...reach, state }, isLost, relays.map(nameOf)),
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
export function checkReach(parts: NetCheckDependencies): DoctorReply['checks'][number] {
  const { state, detail, hint } = describeReach(parts.network.reach(), parts)
  return {
    name: 'reach',
    state: state === 'cut-off' ? 'failed' : 'ok',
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
        detail: `other nodes connect through ${relays.join(' and ')} because they cannot dial this node; all features work`,
        hint: `for better performance, ${openPort}`,
      }
    case 'cut-off':
      return isLost
        ? {
            detail: 'no other node is connected',
            hint: "check this machine's network and its outbound firewall rules",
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
