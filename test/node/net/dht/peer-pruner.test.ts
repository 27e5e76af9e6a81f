import { kadDHT } from '@libp2p/kad-dht'
import { identify } from '@libp2p/identify'
import { ping } from '@libp2p/ping'
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { afterEach, expect, test, vi } from 'vitest'
import { createRuntime, generateKey } from '../../../../node/keys/index.ts'
import { Counters } from '../../../../node/net/base/index.ts'
import { contentKey } from '../../../../node/net/dht/kad.ts'
import { RecordStore } from '../../../../node/net/dht/record-store.ts'
import { CACHED_MS } from '../../../../node/net/dht/peer-cache.ts'
import { NO_PEER_EXPIRY, PeerPruner } from '../../../../node/net/dht/peer-pruner.ts'
import { MemoryLog, TestGrid, until, passwordAdmission, type TestNode } from '../grid.ts'
import { SLOW } from '../../../support/long-test.ts'

const DAY_MS = 86_400_000
const grid = new TestGrid()
const newcomers = new TestGrid()

afterEach(async () => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  await Promise.all([grid.stop(), newcomers.stop()])
})

/** Returns a function that moves the wall clock, and the monotonic clock far enough to empty the peer cache. */
function useMovableClock(): (ms: number) => void {
  const monotonic = performance.now.bind(performance)
  let offsetMs = 0
  vi.useFakeTimers({ toFake: ['Date'], shouldAdvanceTime: true })
  vi.spyOn(performance, 'now').mockImplementation(() => monotonic() + offsetMs)
  return (ms) => {
    vi.setSystemTime(Date.now() + ms)
    offsetMs += CACHED_MS
  }
}

test('DHT lookups still find peers after five days', SLOW, async () => {
  const admission = passwordAdmission('friend', { untilMs: () => Date.now() + 20 * DAY_MS })
  for (let count = 0; count < 3; count++) await grid.add({ admission })
  const [first, ...others] = grid.nodes as [TestNode, ...TestNode[]]
  for (const left of grid.nodes) for (const right of grid.nodes) await left.network.connect(right.network.self)
  await until('the routing tables are full', () =>
    grid.nodes.every(({ network }) => network.metrics()['dht_table_peers_count'] === 2),
  )

  // Time passes in steps with traffic between them, as in a running grid. After a single jump, libp2p would delete
  // whole peer records as idle, and a pending identify push could recreate them with fresh addresses.
  const moveClock = useMovableClock()
  for (let step = 0; step < 25; step++) {
    moveClock(DAY_MS / 5)
    await first.network.directory.findControllers(first.network.self, { timeoutMs: 5_000 })
  }

  // The newcomer knows one node and cannot be dialed, so it must get the other addresses from that node's DHT answers.
  const { network } = await newcomers.add({ admission, listen: [] })
  network.know(first.network.self, first.network.addresses())
  await network.connect(first.network.self)
  await until('the newcomer has found the other nodes', async () => {
    await network.directory.findControllers(network.self, { timeoutMs: 5_000 })
    return network.connected().length === 3
  })
  expect(network.connected()).toEqual(expect.arrayContaining(others.map((other) => other.network.self)))
})

test('deletes a peer that is unused in two sweeps, and drops the former addresses of a peer in use', async () => {
  const { peerStore: store } = await createLibp2p({ start: false, peerStore: NO_PEER_EXPIRY })
  const used = peerIdFromString(createRuntime(generateKey()).self)
  const unused = peerIdFromString(createRuntime(generateKey()).self)
  const [former, current] = [multiaddr('/ip4/127.0.0.1/tcp/1'), multiaddr('/ip4/127.0.0.1/tcp/2')]
  for (const peer of [used, unused]) await store.merge(peer, { multiaddrs: [former, current] })
  const pruner = new PeerPruner({
    store,
    log: new MemoryLog(),
    isInUse: async (peer) => peer.equals(used),
    currentAddresses: () => [current.encapsulate(`/p2p/${used.toString()}`)],
  })

  await pruner.sweep()
  expect(await store.has(unused)).toBe(true)
  await pruner.sweep()
  expect(await store.has(unused)).toBe(false)
  expect((await store.get(used)).addresses.map((address) => String(address.multiaddr))).toEqual([String(current)])
})

test('keeps an unused peer that has a provider record', async () => {
  const { peerStore: store, services } = await createLibp2p({
    start: false,
    services: {
      identify: identify(),
      ping: ping(),
      dht: kadDHT(),
      records: ({ datastore }: any) => new RecordStore(datastore, new Counters()),
    },
  })
  const peer = peerIdFromString(createRuntime(generateKey()).self)
  await store.save(peer, {})
  await (services.dht as any).providers.addProvider(contentKey('web'), peer)
  const pruner = new PeerPruner({
    store,
    log: new MemoryLog(),
    providers: () => services.records.providers(),
    isInUse: async () => false,
    currentAddresses: () => undefined,
  })
  await pruner.sweep()
  await pruner.sweep()
  expect(await store.has(peer)).toBe(true)
})
