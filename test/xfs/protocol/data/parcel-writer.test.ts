import { expect, test, vi } from 'vitest'
import { Abort, RoostError } from '../../../../overlay/index.ts'
import { VOLUME } from '../../../../sim/files/index.ts'
import { packParcel, unpackParcel } from '../../../../xfs/protocol/parcel.ts'
import { attestedOf, ParcelQueue, ParcelWriter, type SmallFile } from '../../../../xfs/protocol/index.ts'
import { VolumeFixture } from './volume-fixture.ts'

const fileOf = (path: string, text = path): SmallFile => ({
  path,
  mode: 0o640,
  modifiedMs: 5,
  bytes: Buffer.from(text),
})
const many = (count: number, prefix = '/f'): SmallFile[] =>
  Array.from({ length: count }, (_, at) => fileOf(`${prefix}${at}`))

const write = (fixture: VolumeFixture, files: readonly SmallFile[]) =>
  fixture.do(({ parts, writer, volume }) => new ParcelWriter({ ...parts, writer }).write(volume, files, new Abort()))

const read = (fixture: VolumeFixture, path: string): Promise<string> =>
  fixture.do(async ({ reader, volume }) => {
    const { entry, chunk } = await reader.open(volume, path)
    return entry.sizeBytes === 0 ? '' : Buffer.from(await chunk(0, new Abort())).toString()
  })

test('many files cost a few messages, and each has all its copies', async () => {
  const fixture = await VolumeFixture.begin()
  const files = [...many(300), fileOf('/empty', ''), fileOf('/twin', '/f299')]
  await fixture.write('/first')
  const before = fixture.simulation.counts.sent
  expect(await write(fixture, files)).toEqual(files.map(() => ({ mode: 0o640 })))
  expect(fixture.simulation.counts.sent - before).toBeLessThan(files.length / 2)
  for (const { path, bytes } of files.slice(-4)) expect(await read(fixture, path)).toBe(bytes.toString())
  expect(fixture.grid.underReplicated).toBeUndefined()
})

test('files with long paths are split into commands that fit', async () => {
  const files = many(256, `/${'é'.repeat(120)}`)
  expect(await write(await VolumeFixture.begin(), files)).toEqual(files.map(() => ({ mode: 0o640 })))
})

test('a file that cannot be written is left to a single write, and does not stop the others', async () => {
  const fixture = await VolumeFixture.begin()
  await fixture.write('/old')
  const outcomes = await write(fixture, [fileOf('/no/such'), fileOf('/old'), fileOf('/'), fileOf('/new')])
  expect(outcomes).toEqual([{}, { mode: 0o640 }, {}, { mode: 0o640 }])
  expect(await read(fixture, '/old')).toBe('/old')
})

test('a parcel stays within the quota', async () => {
  const fixture = await VolumeFixture.begin({ quotaBytes: 7 })
  expect(await write(fixture, many(3))).toEqual([{ mode: 0o640 }, { mode: 0o640 }, {}])
})

test('no file is committed with receipts from before a fence', async () => {
  const fixture = await VolumeFixture.begin()
  const { id } = await fixture.do(({ volume }) => volume.info())
  const { self, volumes } = fixture.grid.daemons[1]!
  await fixture.do(() => volumes.of(VOLUME).execute('fenced', { type: 'fence', id, by: self, atMs: 1 }))
  expect(await write(fixture, many(2))).toEqual([{}, {}])
})

test('a store signs for no parcel of which it has failed to write one object', async () => {
  const fixture = await VolumeFixture.begin({}, 4)
  const { store } = fixture.grid.daemons[0]!
  vi.spyOn(store, 'put').mockRejectedValueOnce(new RoostError('STORE_FAILED', 'the disk is gone'))
  await expect(write(fixture, many(3))).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
  await expect(read(fixture, '/f0')).rejects.toMatchObject({ code: 'ENOENT' })
  expect(await write(fixture, many(3))).toEqual(Array(3).fill({ mode: 0o640 }))
})

test.each([
  ['is left to single writes if the catalog has refused it', new RoostError('QUOTA_EXCEEDED', 'no', { certain: true })],
  ['fails if it may have been committed', new RoostError('GROUP_UNREACHABLE', 'no reply', { certain: false })],
])('a parcel %s', async (_name, error) => {
  const fixture = await VolumeFixture.begin({}, 4)
  vi.spyOn(fixture.grid.daemons[0]!.volume, 'execute').mockRejectedValueOnce(error)
  expect(await write(fixture, many(2)).catch((thrown: unknown) => thrown)).toEqual(error.certain ? [{}, {}] : error)
  expect(await write(fixture, many(2))).toEqual(Array(2).fill({ mode: 0o640 }))
})

test('concurrent keys share parcels, get their directories and notes, and fail one by one', async () => {
  const fixture = await VolumeFixture.begin()
  await fixture.write('/file')
  const keys = [...many(100, '/a/b/'), fileOf('/file/below')].map((file) => ({ ...file, note: { tag: file.path } }))
  const before = fixture.simulation.counts.sent
  const written = await fixture.do(({ parts, writer, volume }) => {
    const queue = new ParcelQueue(new ParcelWriter({ ...parts, writer }))
    return Promise.all(keys.map((key) => queue.write(volume, key)))
  })
  expect(written).toEqual([...Array(100).fill(true), false])
  expect(fixture.simulation.counts.sent - before).toBeLessThan(keys.length)
  expect(await read(fixture, '/a/b/99')).toBe('/a/b/99')
  const opened = await fixture.do(({ volume }) => volume.query('file', { type: 'open-key', key: 'a/b/7' }))
  expect(opened).toMatchObject({ note: { tag: '/a/b/7' }, entry: { modifiedMs: 5 } })
})

const store = (fixture: VolumeFixture, chunks: readonly Uint8Array[]) =>
  fixture.do(({ parts, writer, volume }) =>
    new ParcelWriter({ ...parts, writer }).store(volume, chunks, { path: '#1', signal: new Abort() }),
  )
const commit = (fixture: VolumeFixture, path: string, object) =>
  fixture.do(({ volume }) =>
    volume.execute('entry', {
      type: 'write',
      place: { path },
      mode: 0o644,
      sizeBytes: object.bytes,
      ...attestedOf([object]),
    }),
  )

test('chunks share a receipt, which counts for each of them in any command, even after a fence', async () => {
  const fixture = await VolumeFixture.begin()
  const texts = ['one', 'two', 'one', 'four', 'five']
  const objects = await store(fixture, [...texts.map((text) => Buffer.from(text)), Buffer.alloc(200_000, 1)])
  expect(objects.pop()).toBeUndefined()
  expect(new Set(objects.map((object) => [...object!.stores.values()].join())).size).toBe(1)
  const { id } = await fixture.do(({ volume }) => volume.info())
  const { self, volumes } = fixture.grid.daemons[1]!
  for (const [at, text] of texts.entries()) {
    if (at === 3) await fixture.do(() => volumes.of(VOLUME).execute('fenced', { type: 'fence', id, by: self, atMs: 1 }))
    await commit(fixture, `/${at}`, objects[at])
    expect(await read(fixture, `/${at}`)).toBe(text)
  }
  expect(fixture.grid.underReplicated).toBeUndefined()
})

test('a chunk that extends a parcelled one is left to be sent as an append', async () => {
  const fixture = await VolumeFixture.begin()
  const [log, others] = [Buffer.alloc(20_000, 1), [Buffer.from('a'), Buffer.from('b')]]
  const stored = async (first: Uint8Array) => (await store(fixture, [first, ...others])).map(Boolean)
  expect(await stored(log.subarray(0, 10_000))).toEqual([true, true, true])
  expect(await stored(log)).toEqual([false, true, true])
})

test('small files are read together, except those that have changed or are large', async () => {
  const fixture = await VolumeFixture.begin()
  await write(fixture, many(2))
  await fixture.write('/large')
  const texts = await fixture.do(async ({ reader, volume }) => {
    const { entries } = await volume.query('entries', { type: 'list', place: { path: '/' }, after: '' })
    const files = entries.map(({ name, entry }) => ({ path: `/${name}`, version: entry.version }))
    const asked = [...files, { ...files[0]!, version: files[1]!.version }, { path: '/gone', version: 1 }]
    return (await reader.readSmall(volume, asked, new Abort())).map((bytes) => bytes && Buffer.from(bytes).toString())
  })
  expect(texts).toEqual(['/f0', '/f1', undefined, undefined, undefined])
})

test('a parcel that is cut short, or has an empty object or too many, is malformed', () => {
  const [one, whole] = [new Uint8Array([7]), packParcel([new Uint8Array([1, 2]), new Uint8Array([3])])]
  expect(unpackParcel(whole)).toEqual([new Uint8Array([1, 2]), new Uint8Array([3])])
  const bad = [
    whole.subarray(0, 8),
    whole.subarray(0, 10),
    packParcel([new Uint8Array()]),
    packParcel(Array(257).fill(one)),
  ]
  for (const parcel of bad) expect(() => unpackParcel(parcel)).toThrow('of a parcel is invalid')
})
