import { expect, test } from 'vitest'
import { weigh } from '../../../../overlay/replica/model/plain.ts'
import { COMMAND_WEIGHT_MAX } from '../../../../overlay/replica/model/entry.ts'
import { ATTESTED_COUNT_MAX, BLOCK_STORES_COUNT_MAX, COPIES_COUNT_MAX } from '../../../../xfs/protocol/catalog/index.ts'
import { ParcelTree } from '../../../../xfs/protocol/parcel-tree.ts'
import { signParcel } from '../../../../xfs/protocol/parcel.ts'
import { acknowledge } from '../../../../xfs/protocol/index.ts'
import { cryptoOf, CatalogFixture, MIB, OTHER, OWNER, STORE } from './catalog-fixture.ts'

const hash = 'a'.repeat(64)
const copyAt = (store: string, of = hash) =>
  acknowledge({ volume: 'home-000000000000', hash: of }, MIB, { self: store, crypto: cryptoOf(store) })
const [first, second] = [copyAt(STORE).signature, copyAt(OTHER).signature]
const file = { type: 'write', place: { path: '/f' }, mode: 0o644, sizeBytes: MIB } as const
const extents = [{ hash, bytes: MIB, stores: [0, 1] }]
const attested = (): CatalogFixture => new CatalogFixture({ quorumCount: 2, isAttested: true })

test.each([
  ['no store has signed', [STORE, OTHER], []],
  ['only one store has signed', [STORE, OTHER], [first]],
  ['one store has signed twice', [STORE, STORE], [first, first]],
  ['one store has signed for another', [STORE, OTHER], [first, first]],
  ['one signature is for another object', [STORE, OTHER], [first, copyAt(OTHER, 'b'.repeat(64)).signature]],
])('rejects an object if %s', (_what, stores, signed) => {
  const amend = { ...file, type: 'amend', keptBytes: 0, ifVersion: 0, pieces: [0] } as const
  for (const command of [file, amend, { type: 'stage' }, { type: 'draft', pieces: [0] }] as const)
    expect(() => attested().execute({ ...command, stores, extents, signatures: [signed] })).toThrow('have signed')
})

test.each([2, 3, 7, 256])('the receipt for a parcel of %i objects counts only with the right proof', (count) => {
  const objects = Array.from({ length: count }, (_, at) => ({ hash: String(at).padStart(64, '0'), bytesCount: MIB }))
  const [tree, stores] = [new ParcelTree(objects, cryptoOf(STORE)), [STORE, OTHER]]
  const signed = stores.map((store) =>
    signParcel({ volume: 'home-000000000000', store, root: tree.root }, cryptoOf(store)),
  )
  const fixture = attested()
  const write = (of: string, proof: Uint8Array) => () =>
    fixture.execute({ ...file, stores, extents: [{ ...extents[0]!, hash: of }], signatures: [signed], proofs: [proof] })
  for (const [at, object] of objects.entries()) expect(write(object.hash, tree.proofOf(at))).not.toThrow()
  expect(write(hash, tree.proofOf(0))).toThrow('have signed')
  for (const proof of [tree.proofOf(1), tree.proofOf(0).subarray(1), new Uint8Array()])
    expect(write(objects[0]!.hash, proof)).toThrow('have signed')
})

test('only catalog replicas can declare a copy lost', () => {
  const fixture = attested()
  fixture.execute({ ...file, stores: [STORE, OTHER], extents, signatures: [[first, second]] })
  const { place } = fixture.catalog.maps.extentsFrom('').next().value!
  const replacing = { type: 'add-copy', ...place, copy: copyAt(OWNER), lost: STORE } as const
  expect(() => fixture.execute(replacing)).toThrow(expect.objectContaining({ code: 'EPERM' }))
  fixture.execute({ ...replacing, key: fixture.catalog.replicasKey })
  expect(fixture.query({ type: 'open', place: file.place })).toMatchObject({ stores: [OTHER, OWNER] })
})

test('a lost copy is not replaced by one that its store has not signed for in this volume', () => {
  const fixture = attested()
  fixture.execute({ ...file, stores: [STORE, OTHER], extents, signatures: [[first, second]] })
  const { place } = fixture.catalog.maps.extentsFrom('').next().value!
  const earlier = acknowledge({ volume: 'home-111111111111', hash }, MIB, { self: OWNER, crypto: cryptoOf(OWNER) })
  for (const copy of [earlier, { ...copyAt(OTHER), store: OWNER }])
    expect(() =>
      fixture.execute({ type: 'add-copy', ...place, copy, lost: STORE, key: fixture.catalog.replicasKey }),
    ).toThrow(expect.objectContaining({ code: 'SIGNATURE_INVALID' }))
  expect(fixture.query({ type: 'open', place: file.place })).toMatchObject({ stores: [STORE, OTHER] })
})

test('extents staged in batches fill blocks in order', () => {
  const fixture = new CatalogFixture()
  const all = Array.from({ length: 600 }, (_, at) => ({ hash: String(at).padStart(64, '0'), bytes: MIB, stores: [0] }))
  let staged = {}
  for (let from = 0; from < 500; from += 100)
    staged = fixture.execute({ ...staged, type: 'stage', stores: [STORE], extents: all.slice(from, from + 100) })
  fixture.execute({ ...staged, ...file, sizeBytes: 600 * MIB, stores: [STORE], extents: all.slice(500) })
  const found = [...fixture.catalog.maps.extentsFrom('')]
  expect(found.map(({ place, extent }) => [256 * place.block + place.at, extent.hash])).toEqual(
    all.map((extent, at) => [at, extent.hash]),
  )
})

test('the largest batch of signed extents fits in one command', () => {
  const command = {
    ...file,
    place: { path: 'p'.repeat(4_096) },
    stores: Array(BLOCK_STORES_COUNT_MAX).fill(STORE),
    extents: Array(ATTESTED_COUNT_MAX).fill({ hash, bytes: MIB, stores: Array(COPIES_COUNT_MAX).fill(0) }),
    signatures: Array(ATTESTED_COUNT_MAX).fill(Array(COPIES_COUNT_MAX).fill(new Uint8Array(64))),
  }
  expect(weigh(command)).toBeLessThan(COMMAND_WEIGHT_MAX - 1_024)
})

const parcelReceipt = (store: string, bytesCount = 5) => ({
  store,
  signature: signParcel(
    { volume: 'home-000000000000', store, root: new ParcelTree([{ hash, bytesCount }], cryptoOf(store)).root },
    cryptoOf(store),
  ),
})
const parcelled = {
  type: 'write-files',
  files: [{ path: '/f', mode: 0o644, modifiedMs: 1, sizeBytes: 5, hash }],
} as const

test.each([
  ['only one store has signed', [parcelReceipt(STORE)]],
  ['one store has signed twice', [parcelReceipt(STORE), parcelReceipt(STORE)]],
  ['one store has signed for other objects', [parcelReceipt(STORE), parcelReceipt(OTHER, 6)]],
  [
    'a third store has not signed',
    [parcelReceipt(STORE), parcelReceipt(OTHER), { ...parcelReceipt(OTHER), store: OWNER }],
  ],
])('rejects a parcel if %s', (_what, receipts) => {
  const fixture = attested()
  expect(() => fixture.execute({ ...parcelled, receipts })).toThrow('valid receipts from 2 different stores')
  expect(
    fixture.execute({ ...parcelled, receipts: [STORE, OTHER].map((store) => parcelReceipt(store)) }),
  ).toMatchObject({
    files: [{ mode: 0o644 }],
  })
})

test("a parcel neither writes nor reveals another member's private file", () => {
  const fixture = attested()
  const receipts = [STORE, OTHER].map((store) => parcelReceipt(store))
  fixture.execute({ ...parcelled, files: [{ ...parcelled.files[0], mode: 0o600 }], receipts })
  const { entry } = fixture.query({ type: 'open', place: file.place })
  const open = (by: string) =>
    fixture.query({ type: 'open-files', by, files: [{ path: '/f', version: entry.version }] })
  expect([open(OWNER), open(OTHER)]).toMatchObject([{ extents: [{ hash }] }, { extents: [{ hash: '' }] }])
  expect(fixture.execute({ ...parcelled, by: OTHER, receipts })).toEqual({ type: 'written-files', files: [{}] })
})
