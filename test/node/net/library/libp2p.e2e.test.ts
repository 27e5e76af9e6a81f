import { setTimeout as delay } from 'node:timers/promises'
import { generateKeyPair } from '@libp2p/crypto/keys'
import type { Metrics } from '@libp2p/interface'
import { MemoryDatastore } from 'datastore-core'
import { Key } from 'interface-datastore'
import { expect, test } from 'vitest'
import { resourceDiscovery, type RoostError, type SearchSummary } from '../../../../node/net/library/index.ts'
import { expectToFind, POLL, start, type Node } from './nodes.ts'

const idsOf = (peers: readonly { id: unknown }[]): string[] => peers.map(({ id }) => String(id)).sort()
const peerIdsOf = (...nodes: Node[]): string[] => nodes.map(({ peerId }) => String(peerId)).sort()

test('lists its members, and a found peer can be dialed by its id even after its stored address has expired', async () => {
  const first = await start({}, { peerStore: { maxAddressAge: 3_000 } })
  const worker = await start({
    attributes: { Gpus: 1 },
    dynamicAttributes: () => ({ Queue: 0 }),
    bootstrap: first.getMultiaddrs(),
  })
  await expectToFind(first, 1, 'Queue == 0')
  const { resources } = first.services
  await expect.poll(async () => (await first.peerStore.get(worker.peerId)).addresses, POLL).toEqual([])
  const [found] = await Array.fromAsync(resources.find('Queue == 0'))
  expect(found!.attributes).toEqual({ Gpus: 1, Queue: 0 })
  expect((await first.dial(found!.id, { force: true })).remotePeer).toEqual(worker.peerId)
  const members = await resources.members()
  expect(idsOf(members)).toEqual(peerIdsOf(first, worker))
  expect(members.map(({ attributes }) => attributes)).toEqual(expect.arrayContaining([{}, { Gpus: 1 }]))
  expect(() => resources.update({ dynamic: ['Gpus'] })).toThrow('reserved')
})

test('acts as a peer discovery, as a service or by itself, and leaves out refused members', async () => {
  const first = await start()
  const bootstrap = first.getMultiaddrs()
  const refused = await start({ bootstrap })
  await expectToFind(first, 2)
  const picky = await start({ bootstrap, admit: (peer) => !peer.equals(refused.peerId) })
  const announced = new Set<string>()
  picky.services.resources.addEventListener('peer', ({ detail }) => announced.add(String(detail.id)))
  // Its service is in another overlay, so only the module can find these peers.
  const other = await start({ protocolPrefix: 'other' }, { peerDiscovery: [resourceDiscovery({ bootstrap })] })
  const discovered = async (): Promise<string[]> =>
    idsOf((await other.peerStore.all()).filter(({ addresses }) => addresses.length > 0))
  await expect.poll(discovered, POLL).toEqual(peerIdsOf(first, refused, picky))
  await expect.poll(() => announced.has(String(other.peerId)), POLL).toBe(true)
  expect(idsOf(await picky.services.resources.members())).toEqual(peerIdsOf(first, picky, other))
  expect(announced).not.toContain(String(refused.peerId))
})

test.each([false, true])('rejoins without its bootstrap peer or a peer store (clientMode: %s)', async (clientMode) => {
  const first = await start()
  const bootstrap = first.getMultiaddrs()
  for (let index = 0; index < 2; index++) await start({ attributes: { Gpus: 1 }, bootstrap })
  await expectToFind(first, 2, 'Gpus == 1')
  const disk = { privateKey: await generateKeyPair('Ed25519'), datastore: new MemoryDatastore() }
  const before = await start({ bootstrap, clientMode }, disk)
  await expectToFind(before, 2, 'Gpus == 1')
  await first.stop()
  await before.stop()
  for (const { id } of await before.peerStore.all()) await before.peerStore.delete(id)
  await expectToFind(await start({ bootstrap, clientMode }, disk), 2, 'Gpus == 1')
})

test('starts with a damaged list of peers, and says so', async () => {
  const datastore = new MemoryDatastore()
  await datastore.put(new Key('/roost/discovery/peers'), Uint8Array.of(1))
  const errors: RoostError[] = []
  await start({ onError: (error) => errors.push(error) }, { datastore })
  await expect.poll(() => errors.join()).toContain('cannot read the known peers')
})

test('explains a misspelt query, does not call its answer complete, and counts both in the metrics', async () => {
  const counts: Record<string, number> = {}
  const gauges = new Map<string, (() => unknown) | undefined>()
  const register = (name: string, options?: { calculate?: () => unknown }) => {
    gauges.set(name, options?.calculate)
    const increment = (values: Record<string, number> = {}): void => {
      for (const [label, value] of Object.entries(values))
        counts[`${name} ${label}`] = (counts[`${name} ${label}`] ?? 0) + value
    }
    return new Proxy(
      { increment },
      { get: (metric, method) => (method === 'increment' ? metric.increment : () => () => {}) },
    )
  }
  const methodOf = (name: string): unknown => {
    if (name.startsWith('register')) return register
    if (name === 'traceFunction') return (_name: string, traced: unknown) => traced
    return /^track|^createTrace/.test(name) ? () => {} : undefined
  }
  const metrics = new Proxy({}, { get: (_, name) => methodOf(String(name)) }) as Metrics
  const errors: string[] = []
  const first = await start({ onError: ({ message }) => errors.push(message) }, { metrics: () => metrics })
  await start({ attributes: { Model: 'large' }, bootstrap: first.getMultiaddrs() })
  await expectToFind(first, 2)
  await expectToFind(first, 0, 'Model == "small"')
  expect(errors).toEqual([])

  let summary: SearchSummary | undefined
  await Array.fromAsync(first.services.resources.find('Model == large', { onEnd: (end) => void (summary = end) }))
  const warnings = [expect.stringContaining('did you mean `Model == "large"`?')]
  expect(summary).toMatchObject({ complete: false, warnings })
  const events = first.services.resources.watch('Modle == "large"')
  expect((await events.next()).value).toEqual({ type: 'synced', isComplete: false })
  await events.return()
  await delay(0)
  expect(errors).toEqual([...warnings, ...warnings])

  expect(gauges.get('libp2p_roost_discovery_members')?.()).toEqual({ alive: 2, suspect: 0, dead: 0, left: 0 })
  expect(counts['libp2p_roost_discovery_errors_total USAGE']).toBe(2)
  expect(counts['libp2p_roost_discovery_searches_total nobody-left']).toBeGreaterThanOrEqual(3)
  expect(counts['libp2p_roost_discovery_asked_total match']).toBeGreaterThanOrEqual(2)
})
