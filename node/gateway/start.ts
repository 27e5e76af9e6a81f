import { boundedJson } from '../../lib/http/index.ts'
import { errorFromRecord, RoostError, type PeerId, type Plain } from '../../overlay/index.ts'
import type { FindResult } from '../../overlay/contract/index.ts'
import type { Network } from '../net/index.ts'
import { gatewayResultSchema, gatewayViewSchema } from '../api/index.ts'
import type { Vo } from '../vo/index.ts'
import { ClientDiscovery, type ClientDiscoveryOptions } from './client-discovery.ts'

/** How often an idle client refreshes its node list, which also keeps one connection open for roster changes. */
const REFRESH_MS = 15_000
/** The timeout for a gateway's answer. It covers dialing and catching up with the roster. */
const ASK_MS = 15_000
const ANSWER_BYTES_MAX = 64 * 1024 ** 2

/** Connects a client's discovery to the real network. */
export function startClientDiscovery(
  { network, vo, store }: { readonly network: Network; readonly vo: Vo; readonly store: (kept: Plain) => void },
  options: ClientDiscoveryOptions,
): { readonly discovery: ClientDiscovery; readonly stop: () => void } {
  const ask = async (peer: PeerId, path: string, init: RequestInit): Promise<unknown> => {
    const response = await network
      .peerFetch(peer)(`http://peer/gateway/${path}`, init)
      .catch((cause: unknown) => {
        network.requestProbe(peer)
        throw cause instanceof RoostError
          ? cause
          : new RoostError('PEER_UNREACHABLE', `cannot reach ${peer}`, { cause })
      })
    const body = await boundedJson(response, ANSWER_BYTES_MAX)
    if (response.ok) return body
    throw errorFromRecord((body as { error?: unknown } | null)?.error)
  }
  const discovery = new ClientDiscovery(
    {
      runtime: network.runtime,
      view: async (peer) => gatewayViewSchema.parse(await ask(peer, 'nodes', { signal: AbortSignal.timeout(ASK_MS) })),
      search: async (peer, search, cancel) => {
        const late = AbortSignal.timeout(Math.ceil(search.timeoutMs) + ASK_MS)
        const signal = cancel instanceof AbortSignal ? AbortSignal.any([cancel, late]) : late
        const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(search) }
        return gatewayResultSchema.parse(await ask(peer, 'search', { ...init, signal })) as FindResult
      },
      onAddress: (peer, addresses) => network.know(peer, addresses),
      store,
      isNetworkBooted: (peer) => vo.roster.view.isNetworkBooted(peer),
      rankOf: (peer) => rankOf(peer, vo),
    },
    options,
  )
  network.onLost((peer) => discovery.requestProbe(peer))
  // Being offline is normal. The next command reports it.
  const refresh = (): void => void discovery.gateway().catch(() => {})
  const timer = setInterval(refresh, REFRESH_MS).unref()
  refresh()
  return { discovery, stop: () => clearInterval(timer) }
}

/** A gateway sees a job's files and secrets, so prefer the user's own machines, then the inviter, then other members'. */
function rankOf(peer: PeerId, { roster, trust, contact }: Vo): number {
  const owners = [...(roster.view.nodes.get(peer)?.owners ?? [])].filter((owner) => owner !== undefined)
  if (owners.some((owner) => owner === trust.user)) return peer === contact.peer ? 0 : 1
  if (peer === contact.peer) return 2
  return owners.length > 0 ? 3 : 4
}
