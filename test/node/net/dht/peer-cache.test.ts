import { generateKeyPair } from '@libp2p/crypto/keys'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { expect, test, vi } from 'vitest'
import { CACHED_COUNT_MAX, CACHED_MS, cachePeers } from '../../../../node/net/dht/peer-cache.ts'

const newId = async () => peerIdFromPrivateKey(await generateKeyPair('Ed25519'))
const at = (port: number) => ({ multiaddrs: [multiaddr(`/ip4/127.0.0.1/tcp/${port}`)] })

async function cachedStore() {
  const { peerStore: store } = await createLibp2p({ start: false })
  const clock = { nowMs: 0 }
  const [get, merge] = [vi.spyOn(store, 'get'), vi.spyOn(store, 'merge')]
  cachePeers(store, () => clock.nowMs)
  return { store, clock, get, merge, id: await newId() }
}

test('skips reads and redundant writes for cached peers, within the age and size limits', async () => {
  const { store, clock, get, merge, id } = await cachedStore()
  for (let round = 0; round < 3; round++) {
    await store.merge(id, at(1))
    await store.merge(id, { protocols: ['/echo'] })
    await store.getInfo(id)
  }
  expect([get.mock.calls.length, merge.mock.calls.length]).toEqual([0, 2])
  clock.nowMs += CACHED_MS
  await store.get(id)
  for (let count = 0; count < CACHED_COUNT_MAX; count++) await store.merge(await newId(), at(1))
  await store.get(id)
  expect(get).toHaveBeenCalledTimes(2)
})

test('reflects every change, including in reads that overlap the write', async () => {
  const { store, id } = await cachedStore()
  await store.merge(id, at(1))
  void store.patch(id, at(2))
  expect((await store.getInfo(id)).multiaddrs.join()).toBe(at(2).multiaddrs.join())
  expect((await store.merge(id, at(1))).addresses).toHaveLength(2)
  await store.merge(id, { tags: { near: { value: 1 } } })
  expect((await store.get(id)).tags.has('near')).toBe(true)
  await store.delete(id)
  await expect(store.get(id)).rejects.toMatchObject({ name: 'NotFoundError' })
})
