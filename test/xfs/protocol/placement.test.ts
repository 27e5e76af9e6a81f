import { expect, test } from 'vitest'
import { rankStores, type StoreOffer } from '../../../xfs/protocol/index.ts'

const offers = (count: number, more: (at: number) => Partial<StoreOffer> = () => ({})): StoreOffer[] =>
  Array.from({ length: count }, (_, at) => ({ id: `store-${at}`, freeBytes: 1e9, ...more(at) }))
const hashes = Array.from({ length: 3_000 }, (_, at) => `object ${at}`)

test('adding a store does not change the order of the others', () => {
  const before = offers(9)
  for (const hash of hashes.slice(0, 200)) {
    const after = rankStores(hash, [...before, { id: 'new', freeBytes: 1e9 }])
    expect(after.filter((id) => id !== 'new')).toEqual(rankStores(hash, before))
  }
})

test('a store with three times the free space is ranked first three times as often', () => {
  const stores = offers(4, (at) => ({ freeBytes: at === 0 ? 3e9 : 1e9 }))
  const share = hashes.filter((hash) => rankStores(hash, stores)[0] === 'store-0').length / hashes.length
  expect(share).toBeCloseTo(0.5, 1)
})

test('ranks every store, with different zones first', () => {
  const stores = offers(7, (at) => ({ zone: at < 5 ? 'large' : `small-${at}` }))
  for (const hash of hashes.slice(0, 200)) {
    const places = rankStores(hash, stores)
    const zones = places.slice(0, 3).map((id) => stores.find((store) => store.id === id)!.zone)
    expect([new Set(zones).size, new Set(places).size]).toEqual([3, 7])
  }
})

test('places an additional replica in a zone that has none', () => {
  const stores = offers(6, (at) => ({ zone: `zone-${at % 3}` }))
  const first = hashes.slice(0, 100).map((hash) => rankStores(hash, stores, ['zone-0', 'zone-1'])[0])
  expect(new Set(first)).toEqual(new Set(['store-2', 'store-5']))
})
