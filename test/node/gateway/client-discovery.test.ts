import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { AVOID_MS, ClientDiscovery, FRESH_MS, STAGGER_MS } from '../../../node/gateway/client-discovery.ts'
import { RoostError, seededRng } from '../../../overlay/index.ts'
import { SimulatedCrypto } from '../../../sim/engine/crypto.ts'
import { drawPeerId } from '../../../sim/engine/peer-ids.ts'

const rng = seededRng(1)
const [self, own, inviter, other] = [drawPeerId(rng), drawPeerId(rng), drawPeerId(rng), drawPeerId(rng)]
const NODES = [own, inviter, other]
type Fault = 'silent' | 'no plugins' | RoostError['code']

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

function start(faults = new Map<string, Fault>(), kept?: unknown, parts: object = {}): ClientDiscovery {
  const nodes = NODES.map((id) => ({
    id,
    name: id,
    state: 'alive' as const,
    sinceMs: 0,
    sequence: 1,
    addresses: [],
    attributes: {},
  }))
  return new ClientDiscovery(
    {
      runtime: {
        self,
        rng,
        crypto: new SimulatedCrypto(self, 1),
        get nowMs() {
          return Date.now()
        },
        get wallMs() {
          return Date.now()
        },
      },
      view: async (peer) => {
        const fault = faults.get(peer)
        if (fault === 'silent') return new Promise(() => {})
        if (fault && fault !== 'no plugins') throw new RoostError(fault, 'refused')
        return { nodes, plugins: fault ? [] : ['aem'], hasSeveralCells: false }
      },
      search: () => Promise.reject(new Error('unused')),
      onAddress: () => {},
      store: () => {},
      rankOf: (peer) => NODES.indexOf(peer),
      ...parts,
    },
    { name: 'laptop', seeds: [{ peer: inviter, addresses: [] }], kept, plugins: ['aem'] },
  )
}

test('moves from the inviter to the preferred node, and never lists itself', async () => {
  const client = start()
  expect(await client.gateway()).toBe(own)
  expect(client.list().map(({ id }) => id)).toEqual(NODES)
})

test.each([true, false])('learns from the gateway whether its list is partial: %s', async (hasSeveralCells) => {
  const client = start(undefined, undefined, { view: async () => ({ nodes: [], plugins: ['aem'], hasSeveralCells }) })
  await client.gateway()
  expect(client.isListPartial).toBe(hasSeveralCells)
})

test.each<Fault>(['silent', 'no plugins', 'PEER_UNREACHABLE'])(
  'avoids a faulty gateway (%s), and returns to it',
  async (fault) => {
    const faults = new Map<string, Fault>([[own, fault]])
    const client = start(faults)
    const choosing = client.gateway()
    await vi.advanceTimersByTimeAsync(STAGGER_MS + FRESH_MS)
    expect([await choosing, await client.gateway()]).toEqual([inviter, inviter])
    faults.clear()
    await vi.advanceTimersByTimeAsync(AVOID_MS)
    expect(await client.gateway()).toBe(own)
  },
)

test('finds the grid after a restart although its inviter is gone', async () => {
  const before = start()
  await before.gateway()
  const faults = new Map<string, Fault>([own, inviter].map((id) => [id, 'PEER_UNREACHABLE']))
  expect(await start(faults, before.kept()).gateway()).toBe(other)
})

test.each<[Fault, object]>([
  ['CALL_TIMEOUT', { code: 'PEER_UNREACHABLE' }],
  ['CREDENTIAL_REVOKED', { code: 'CREDENTIAL_REVOKED' }],
])('explains why no node answers (%s), and recovers at once', async (fault, error) => {
  const faults = new Map([[inviter, fault]])
  const client = start(faults)
  await expect(client.gateway()).rejects.toMatchObject(error)
  faults.clear()
  expect(await client.gateway()).toBe(own)
})

test('never uses a network-booted node, although it is preferred', async () => {
  const client = start(undefined, undefined, { isNetworkBooted: (peer: string) => peer === own })
  expect(await client.gateway()).toBe(inviter)
  client.introduce({ peer: own, addresses: [] })
  await vi.advanceTimersByTimeAsync(FRESH_MS)
  expect(await client.gateway()).toBe(inviter)
})
