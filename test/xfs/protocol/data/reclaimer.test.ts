import { expect, test } from 'vitest'
import { Abort } from '../../../../overlay/index.ts'
import { FileWriter, measureStore, OBJECT_BYTES_MAX, undelete } from '../../../../xfs/protocol/index.ts'
import { VolumeFixture } from './volume-fixture.ts'
import { SLOW } from '../../../support/long-test.ts'

/** Creates a volume with a copy on each of the live stores, which hold this many chunks. */
async function smallStores(chunksCount: number, storesCount = 3): Promise<VolumeFixture> {
  const fixture = await VolumeFixture.begin(
    { copiesCount: storesCount, quorumCount: Math.min(2, storesCount) },
    6 - storesCount,
  )
  for (const { disk } of fixture.grid.machines.values()) disk.capacityBytes = chunksCount * OBJECT_BYTES_MAX
  return fixture
}

const remove = (fixture: VolumeFixture, path: string): Promise<unknown> =>
  fixture.do(({ volume }) => volume.execute('done', { type: 'remove', place: { path }, isDirectory: false }))

const firstBytes = (fixture: VolumeFixture, path: string): Promise<unknown[]> =>
  fixture.do(async ({ reader, volume }) => {
    const { entry, read } = await reader.open(volume, path)
    return Array.fromAsync(read(0, entry.sizeBytes, new Abort()), (chunk) => chunk[0])
  })

test('a write gets the space of a deleted file, but not while a snapshot has it', async () => {
  const fixture = await smallStores(2)
  await fixture.write('/a', 2)
  await fixture.do(({ volume }) => volume.execute('done', { type: 'make-snapshot', name: 's' }))
  await remove(fixture, '/a')
  await expect(fixture.write('/b')).rejects.toMatchObject({ code: 'ENOSPC' })
  expect(await firstBytes(fixture, '/.snap/s/a')).toEqual([1, 2])
  await fixture.do(({ volume }) => volume.execute('done', { type: 'remove-snapshot', name: 's' }))
  await fixture.write('/b', 2)
  expect(await firstBytes(fixture, '/b')).toEqual([4, 5])
})

test('a full store gives back the oldest trash first, and only as much as writes need', async () => {
  const fixture = await smallStores(3, 1)
  await fixture.do(({ volume }) => volume.execute('done', { type: 'set-policy', trashMs: 86_400_000 }))
  for (const [path, pauseMs] of [
    ['/a', 200_000],
    ['/b', 50_000],
    ['/c', 0],
  ] as const) {
    await fixture.write(path)
    await remove(fixture, path)
    await fixture.simulation.run(pauseMs)
  }
  await fixture.write('/new', 2)
  await fixture.simulation.run(20_000)
  await expect(fixture.do(({ volume }) => undelete(volume, { path: '/a' }))).rejects.toMatchObject({ code: 'ENOENT' })
  await fixture.do(({ volume }) => undelete(volume, { path: '/c' }))
  expect(await firstBytes(fixture, '/c')).toEqual([3])
  await expect(fixture.write('/more')).rejects.toMatchObject({ code: 'ENOSPC' })
})

test.each(['no write comes', 'a write fits elsewhere', 'it could make no room'])(
  'a full store keeps the trash if %s',
  async (reason) => {
    const fixture = await smallStores(3, reason === 'a write fits elsewhere' ? 3 : 1)
    await fixture.do(({ volume }) => volume.execute('done', { type: 'set-policy', trashMs: 86_400_000 }))
    await fixture.write('/a')
    await remove(fixture, '/a')
    fixture.grid.machines.get(fixture.grid.ids[0]!)!.disk.isFull = true
    if (reason === 'a write fits elsewhere') await fixture.write('/b')
    if (reason === 'it could make no room') {
      Object.assign(fixture.grid.daemons[0]!.store, { deficitBytes: 2 * OBJECT_BYTES_MAX })
      await expect(fixture.write('/b')).rejects.toMatchObject({ code: 'ENOSPC' })
    }
    await fixture.simulation.run(8 * 60_000)
    await fixture.do(({ volume }) => undelete(volume, { path: '/a' }))
    expect(await firstBytes(fixture, '/a')).toEqual([1])
  },
)

async function withTrash(chunksCount: number, storesCount: number): Promise<VolumeFixture> {
  const fixture = await smallStores(chunksCount, storesCount)
  await fixture.do(({ volume }) => volume.execute('done', { type: 'set-policy', trashMs: 86_400_000 }))
  return fixture
}

const spaceOf = (fixture: VolumeFixture) =>
  fixture.do(({ store, volumes }) => measureStore({ log: console }, store, volumes))

test('a store whose offer is lowered gives up its copies of the trash, which the other store keeps', async () => {
  const fixture = await withTrash(9, 2)
  for (const path of ['/a', '/b', '/c', '/d']) await fixture.write(path)
  for (const path of ['/a', '/b', '/c']) await remove(fixture, path)
  const { disk } = fixture.grid.machines.get(fixture.grid.ids[0]!)!
  disk.capacityBytes = 2 * OBJECT_BYTES_MAX
  await fixture.simulation.run(3 * 60_000)
  expect(disk.names).toHaveLength(2)
  const { health } = await fixture.do(({ volume }) => volume.query('health', { type: 'health' }))
  expect(health).toMatchObject({ failedCount: 0 })
  await fixture.do(({ volume }) => undelete(volume, { path: '/a' }))
  expect(await firstBytes(fixture, '/a')).toEqual([1])
})

test('a full store gives up trash for the missing copy of a file', async () => {
  const fixture = await withTrash(3, 3)
  for (const path of ['/a', '/b', '/c']) await fixture.write(path)
  for (const path of ['/a', '/b', '/c']) await remove(fixture, path)
  for (const id of fixture.grid.ids.slice(1)) fixture.grid.machines.get(id)!.disk.capacityBytes = 9 * OBJECT_BYTES_MAX
  await fixture.simulation.run(60_000)
  await fixture.write('/live')
  await fixture.simulation.run(8 * 60_000)
  const { health } = await fixture.do(({ volume }) => volume.query('health', { type: 'health' }))
  expect(health).toMatchObject({ failedCount: 0 })
  expect(await spaceOf(fixture)).toMatchObject({ liveBytes: OBJECT_BYTES_MAX })
  expect(await fixture.do(({ volume }) => undelete(volume, { path: '/' }))).toMatchObject({ restoredCount: 3 })
})

test('a full store keeps the trash whose data a file or snapshot also has', async () => {
  const fixture = await withTrash(3, 1)
  await fixture.write('/a')
  await fixture.do(({ volume }) => volume.execute('done', { type: 'make-snapshot', name: 's' }))
  for (const path of ['/b', '/c']) await fixture.write(path)
  await fixture.do(({ volume }) => volume.execute('entry', { type: 'copy', from: { path: '/b' }, to: { path: '/b2' } }))
  for (const path of ['/a', '/b', '/c']) await remove(fixture, path)
  const one = OBJECT_BYTES_MAX
  expect(await spaceOf(fixture)).toMatchObject({ liveBytes: one, snapshotBytes: one, trashBytes: one, garbageBytes: 0 })
  await fixture.write('/new')
  await expect(fixture.write('/more')).rejects.toMatchObject({ code: 'ENOSPC' })
  expect(await fixture.do(({ volume }) => undelete(volume, { path: '/' }))).toMatchObject({ restoredCount: 2 })
})

test('a file that would not fit without the trash is refused before the trash is given up', async () => {
  const fixture = await withTrash(3, 1)
  await fixture.write('/a', 2)
  await remove(fixture, '/a')
  const write = (count: number) => {
    const chunks = Array.from({ length: count }, (_, at) => new Uint8Array(OBJECT_BYTES_MAX).fill(50 + at))
    const options = { mode: 0o644, expectedBytes: count * OBJECT_BYTES_MAX, signal: new Abort() }
    return fixture.do(({ parts, store, volumes, volume }) => {
      const measure = () => measureStore({ log: console }, store, volumes)
      return new FileWriter({ ...(parts as any), measure }).write(volume, '/b', ReadableStream.from(chunks), options)
    })
  }
  for (const _ of [1, 2]) await expect(write(4)).rejects.toMatchObject({ code: 'ENOSPC' })
  await fixture.simulation.run(30_000)
  expect(await spaceOf(fixture)).toMatchObject({ trashBytes: 2 * OBJECT_BYTES_MAX })
  await write(3)
})

test('a write gets the space of an upload that did not fit', SLOW, async () => {
  const fixture = await smallStores(65, 1)
  await expect(fixture.write('/huge', 66)).rejects.toMatchObject({ code: 'ENOSPC' })
  await fixture.write('/b', 3)
  expect(fixture.grid.orphan).toBeUndefined()
})

test('a stalled write keeps a chunk that it shares with a deleted file', async () => {
  const fixture = await smallStores(2)
  await fixture.write('/a', 2)
  const resumed = Promise.withResolvers<void>()
  const body = async function* (): AsyncGenerator<Uint8Array> {
    yield new Uint8Array(OBJECT_BYTES_MAX).fill(1)
    yield Uint8Array.of(0)
    await resumed.promise
  }
  const [slow] = await fixture.do(async ({ writer, volume }) => [
    writer.write(volume, '/slow', body(), { mode: 0o644, signal: new Abort() }),
  ])
  await fixture.simulation.run(60_000)
  await remove(fixture, '/a')
  await fixture.write('/b')
  await fixture.do(async () => Promise.all([resumed.resolve(), slow]))
  expect(await firstBytes(fixture, '/slow')).toEqual([1, 0])
})

test('a full store that no write asks for frees space by itself', async () => {
  const fixture = await smallStores(1)
  await fixture.write('/a')
  await remove(fixture, '/a')
  await fixture.simulation.run(8 * 60_000)
  expect([...fixture.grid.machines.values()].flatMap(({ disk }) => disk.names)).toEqual([])
})

test('a released chunk is freed, and its receipts cannot commit a file', async () => {
  const fixture = await smallStores(1)
  const uploaded = await upload(fixture)
  await expect(fixture.write('/b')).rejects.toMatchObject({ code: 'ENOSPC' })
  await fixture.do(async ({ volume }) => volume.uploads.release(uploaded.extents.map(({ hash }) => hash)))
  await fixture.write('/b')
  await fixture.simulation.run(60_000)
  await expect(commit(fixture, uploaded)).rejects.toMatchObject({ data: { isDeleted: true } })
})

test('a store that is down after a fence does not count as having deleted a chunk', async () => {
  const fixture = await smallStores(1, 2)
  const uploaded = await upload(fixture)
  await expect(fixture.write('/b')).rejects.toMatchObject({ code: 'ENOSPC' })
  fixture.grid.crash(fixture.grid.ids[1]!)
  await expect(commit(fixture, uploaded)).rejects.toMatchObject({ data: { isDeleted: false } })
})

test('a writer that knows no fence renews its receipts, unless its chunk is gone', async () => {
  const fixture = await smallStores(1)
  const withoutFence = ({ fence: _fence, ...uploaded }: Awaited<ReturnType<typeof upload>>) => uploaded
  const deleted = await upload(fixture)
  await fixture.do(async ({ volume }) => volume.uploads.release(deleted.extents.map(({ hash }) => hash)))
  await fixture.write('/b')
  await fixture.simulation.run(60_000)
  await expect(commit(fixture, withoutFence(deleted))).rejects.toMatchObject({ data: { isDeleted: true } })
  await remove(fixture, '/b')
  await commit(fixture, withoutFence(await upload(fixture)))
  expect(await firstBytes(fixture, '/a')).toEqual([99])
})

function upload(fixture: VolumeFixture) {
  const body = ReadableStream.from([new Uint8Array(OBJECT_BYTES_MAX).fill(99)])
  const options = { path: '/a', isResumable: false, signal: new Abort() }
  return fixture.do(({ writer, volume }) => writer.upload(volume, body, options))
}

function commit(fixture: VolumeFixture, uploaded: Awaited<ReturnType<typeof upload>>): Promise<unknown> {
  return fixture.do(({ volume }) =>
    volume.execute('entry', { type: 'write', place: { path: '/a' }, mode: 0o644, ...uploaded }),
  )
}
