/**
 * A central index, like a collector or an information service. Machines register with one server and send it
 * heartbeats. A query fetches candidates from the server and confirms them. The server never fails and has unlimited
 * CPU time, so this is a lower bound on cost, except at the server itself.
 */
import { type CallEnv, type PeerId, sample } from '../../overlay/env/index.ts'
import { ignoreEvents } from '../engine/index.ts'
import { type Address, addressOf, Confirmations } from './confirmations.ts'
import {
  type DiscoveryNode,
  type DiscoveryProtocol,
  type FindRequest,
  type Found,
  type NodeContext,
  type Profile,
  CALL_OPTIONS,
  type ServerContext,
} from './protocol.ts'
import { callWire, messageWire } from './wires.ts'

/** The server answers a heartbeat only if it does not know the sender, which then registers again. */
type Registration =
  | { readonly type: 'register'; readonly profile: Profile }
  | { readonly type: 'heartbeat' | 'unknown' }

interface Lookup {
  readonly where: string
  readonly count: number
  readonly except: readonly PeerId[]
}

const registrationWire = messageWire<Registration>('/baseline/registration/1')
const lookupWire = callWire<Lookup, readonly Address[]>('/baseline/lookup/1')

/** With the default heartbeat, a dead machine is dropped after about 15 s, as in roost. */
const MISSED_HEARTBEATS_MAX = 3
/** A lookup asks for spare candidates, so that a few dead ones do not cost a second round trip. */
const SPARE_FACTOR = 1.2

export const central: DiscoveryProtocol<'heartbeatMs'> = {
  name: 'central',
  parameters: { heartbeatMs: { default: 5_000, min: 100, max: 3_600_000 } },
  queryWires: [lookupWire.id],
  setup: ({ parameters: { heartbeatMs } }) => ({
    startServer: (server) => startIndex(server, heartbeatMs),
    startNode: (node) => startMachine(node, heartbeatMs),
  }),
}

function startIndex({ host, matches }: ServerContext, heartbeatMs: number): Pick<DiscoveryNode, 'storedCount'> {
  const index = new Map<PeerId, { readonly profile: Profile; heardMs: number }>()
  host.mount<Registration, undefined, never>(
    registrationWire,
    {
      start: (env) => env.wakeAfter(heartbeatMs, undefined),
      wake(_timer, env) {
        env.wakeAfter(heartbeatMs, undefined)
        for (const [peer, { heardMs }] of index)
          if (env.nowMs - heardMs > MISSED_HEARTBEATS_MAX * heartbeatMs) index.delete(peer)
      },
      receive(from, message, env) {
        const known = index.get(from)
        if (message.type === 'register') index.set(from, { profile: message.profile, heardMs: env.nowMs })
        else if (known === undefined) env.send(from, { type: 'unknown' })
        else known.heardMs = env.nowMs
      },
    },
    ignoreEvents,
  )
  host.serve(lookupWire, {
    answer(_from, { where, count, except }) {
      const excluded = new Set(except)
      const profiles = Array.from(index.values(), ({ profile }) => profile)
      const matching = profiles.filter(({ peer, attributes }) => !excluded.has(peer) && matches(where, attributes))
      return sample(matching, count, host.runtime.rng).map(addressOf)
    },
  })
  return { storedCount: () => index.size }
}

function startMachine(node: NodeContext, heartbeatMs: number): DiscoveryNode {
  const server = node.server!
  const registration = (): Registration => ({ type: 'register', profile: node.profile })
  const registrar = node.host.mount<Registration, undefined, never>(
    registrationWire,
    {
      start(env) {
        env.send(server, registration())
        env.wakeAfter(env.rng.below(heartbeatMs), undefined)
      },
      wake(_timer, env) {
        env.send(server, { type: 'heartbeat' })
        env.wakeAfter(heartbeatMs, undefined)
      },
      receive: (_from, _message, env) => env.send(server, registration()),
    },
    ignoreEvents,
  )
  const env = node.host.serve(lookupWire, { answer: () => [] })
  return {
    find: (query) => lookUp(node, env, query),
    storedCount: () => 1,
    update: () => registrar.send(server, registration()),
  }
}

async function lookUp(node: NodeContext, env: CallEnv<Lookup, readonly Address[]>, query: FindRequest): Promise<Found> {
  const deadlineMs = env.nowMs + query.timeoutMs
  const results = new Confirmations(node, env, query)
  while (results.missingCount > 0 && env.nowMs < deadlineMs) {
    const count = Math.ceil(results.missingCount * SPARE_FACTOR)
    const lookup = { where: query.where, count, except: [...results.seen] }
    const candidates = await env.call(node.server!, lookup, CALL_OPTIONS).catch(() => undefined)
    if (candidates === undefined) continue
    results.add(candidates)
    while (results.isWaiting) await results.changed()
    if (candidates.length < count) break
  }
  return { peers: results.confirmed }
}
