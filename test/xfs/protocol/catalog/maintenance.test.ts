import { describe, expect, test } from 'vitest'
import { acknowledge, type Acknowledgement } from '../../../../xfs/protocol/index.ts'
import { cryptoOf, CatalogFixture, OTHER, OWNER, STORE, signAuthorization } from './catalog-fixture.ts'

const fails = (code: string) => expect.objectContaining({ code })
const ID = 'home-000000000000'

describe('a policy', () => {
  test("can only be changed by the volume's owner, and only to valid values", () => {
    const fixture = new CatalogFixture({ quotaBytes: 10 })
    expect(() => fixture.execute({ type: 'set-policy', by: OTHER, copiesCount: 3 })).toThrow(fails('EPERM'))
    expect(() => fixture.execute({ type: 'set-policy', quorumCount: 3 })).toThrow(fails('USAGE'))
    fixture.execute({ type: 'set-policy', copiesCount: 3, quorumCount: 3, quotaBytes: 0 })
    const volume = fixture.query({ type: 'volume' })
    expect(volume).toMatchObject({ copiesCount: 3, quorumCount: 3 })
    expect(volume).not.toHaveProperty('quotaBytes')
  })

  test('with fewer copies marks the volume for trimming until that is done', () => {
    const fixture = new CatalogFixture()
    fixture.execute({ type: 'set-policy', copiesCount: 1 })
    expect(fixture.catalog.volume?.hasSurplus).toBe(true)
    fixture.execute({ type: 'trimmed' })
    expect(fixture.catalog.volume).not.toHaveProperty('hasSurplus')
  })
})

test('drops a replica only if enough other stores acknowledge theirs', () => {
  const fixture = new CatalogFixture()
  const hash = 'a'.repeat(64)
  const stores = [STORE, OWNER, OTHER]
  const extents = [{ hash, bytes: 1, stores: [0, 1, 2] }]
  fixture.execute({ type: 'write', place: { path: '/f' }, mode: 0o644, sizeBytes: 1, stores, extents })
  const opened = fixture.query({ type: 'open', place: { path: '/f' } })
  const map = opened.type === 'file' ? opened.map!.map : Number.NaN
  const signedBy = (store: string): Acknowledgement =>
    acknowledge({ volume: ID, hash }, 1, { self: store, crypto: cryptoOf(store) })
  const drop = (store: string, signers: readonly Acknowledgement[]) =>
    fixture.execute({ type: 'drop-copy', map, block: 0, at: 0, store, kept: signers })
  expect(() => drop(OTHER, [signedBy(STORE)])).toThrow(fails('EINVAL'))
  expect(() => drop(OTHER, [signedBy(STORE), signedBy(OTHER)])).toThrow(fails('EINVAL'))
  expect(() => drop(OTHER, [signedBy(STORE), { ...signedBy(STORE), store: OWNER }])).toThrow(fails('SIGNATURE_INVALID'))
  drop(OTHER, [signedBy(STORE), signedBy(OWNER)])
  expect(fixture.query({ type: 'open', place: { path: '/f' } })).toMatchObject({ stores: [STORE, OWNER] })
  expect(() => drop(OWNER, [signedBy(STORE), signedBy(OWNER)])).toThrow(fails('EINVAL'))
})

test('removing a volume makes it inaccessible, frees its name, and is reported to stores', () => {
  const fixture = new CatalogFixture()
  fixture.write('/f', 1)
  expect(() => fixture.execute({ type: 'remove-volume', by: OTHER, id: ID })).toThrow(fails('EPERM'))
  expect(() => fixture.execute({ type: 'remove-volume', id: 'home-111111111111' })).toThrow(fails('CONFLICT'))
  expect(fixture.query({ type: 'fate', id: ID })).toMatchObject({ isRemoved: false })
  expect(() => fixture.query({ type: 'fate', id: 'home-111111111111' })).toThrow(fails('VOLUME_NOT_FOUND'))
  fixture.execute({ type: 'remove-volume', id: ID })
  expect(fixture.query({ type: 'fate', id: ID })).toMatchObject({ isRemoved: true })
  expect(() => fixture.query({ type: 'look', place: { path: '/f' }, isLink: false })).toThrow(fails('VOLUME_NOT_FOUND'))
  expect(() => fixture.write('/f', 1)).toThrow(fails('VOLUME_NOT_FOUND'))
  const found = { type: 'found', secret: new Uint8Array(16), copiesCount: 1, quorumCount: 1 } as const
  fixture.execute({ ...found, id: 'home-222222222222', word: signAuthorization(OWNER, { atMs: 2 }) })
  expect(fixture.query({ type: 'list', place: { path: '/' }, after: '' })).toMatchObject({ entries: [] })
  expect(fixture.query({ type: 'fate', id: 'home-222222222222' })).toMatchObject({ isRemoved: false })
  expect(fixture.query({ type: 'fate', id: ID })).toMatchObject({ isRemoved: true })
})

test('a volume that must be empty is not removed while it has a file or a snapshot', () => {
  const fixture = new CatalogFixture()
  const remove = () => fixture.execute({ type: 'remove-volume', id: ID, ifEmpty: true })
  fixture.write('/f', 1)
  expect(remove).toThrow(fails('ENOTEMPTY'))
  fixture.execute({ type: 'make-snapshot', name: 's' })
  fixture.execute({ type: 'remove', place: { path: '/f' }, isDirectory: false })
  expect(remove).toThrow(fails('ENOTEMPTY'))
  expect(fixture.query({ type: 'open', place: { path: '/.snap/s/f' } })).toMatchObject({ entry: { sizeBytes: 1 } })
  fixture.execute({ type: 'remove-snapshot', name: 's' })
  remove()
  expect(fixture.query({ type: 'fate', id: ID })).toMatchObject({ isRemoved: true })
})

test('a volume is not replaced, purged or dissolved by a command that was meant for another of its name', () => {
  const fixture = new CatalogFixture()
  fixture.write('/f', 1)
  fixture.write('/f', 2)
  const extents = () => [...fixture.catalog.maps.extentsFrom('')]
  const before = extents()
  const [id, word] = ['home-111111111111', signAuthorization(OWNER, { atMs: 2 })]
  const found = { type: 'found', id, word, secret: new Uint8Array(16), copiesCount: 1, quorumCount: 1 } as const
  expect(() => fixture.execute(found)).toThrow(fails('CONFLICT'))
  expect(() => fixture.execute({ type: 'purge', id, by: STORE, keptMs: 0, trashKeptMs: 0 })).toThrow(fails('CONFLICT'))
  // The leader has admitted this while the catalog was empty.
  const dissolve = { type: 'dissolve', by: STORE, atMs: 1, removedCount: 0 } as const
  expect(() => fixture.catalog.apply(dissolve, { index: 99, atMs: 0, peer: STORE })).toThrow(fails('CONFLICT'))
  expect([fixture.catalog.volume?.id, fixture.catalog.rows.dissolved.size, extents()]).toEqual([ID, 0, before])
})
