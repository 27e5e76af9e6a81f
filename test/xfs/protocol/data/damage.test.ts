import { expect, test } from 'vitest'
import { Abort } from '../../../../overlay/index.ts'
import { OBJECT_BYTES_MAX, type Health } from '../../../../xfs/protocol/index.ts'
import { VolumeFixture } from './volume-fixture.ts'

const read = (fixture: VolumeFixture, path: string): Promise<Uint8Array> =>
  fixture.do(async ({ reader, volume }) => (await reader.open(volume, path)).chunk(0, new Abort()))

async function damageOf(fixture: VolumeFixture): Promise<Health['damaged']> {
  await fixture.do(() => Promise.all(fixture.grid.daemons.map(({ collector }) => collector.compareAll())))
  await fixture.do(({ volume }) => volume.query('tended', { type: 'tend' }))
  await fixture.simulation.run(5_000)
  return (await fixture.do(({ volume }) => volume.query('health', { type: 'health' }))).health!.damaged
}

async function pathsSeenBy(fixture: VolumeFixture, user: number): Promise<string[]> {
  const query = { type: 'find', place: { path: '/' }, where: 'roost_damaged', after: '' } as const
  const { found } = await fixture.do(() => fixture.grid.daemons[user]!.volume.query('found', query))
  return found.map(({ path }) => path)
}

test('names a file without a good copy to those who may list it, until it is removed', async () => {
  const fixture = await VolumeFixture.begin()
  const place = { path: '/private/a' }
  await fixture.do(({ volume }) =>
    volume.execute('entry', { type: 'make-directory', place: { path: '/private' }, mode: 0o700 }),
  )
  await fixture.write(place.path, 2)
  for (const { disk } of fixture.grid.machines.values()) disk.replace()
  for (const id of fixture.grid.ids) {
    fixture.grid.crash(id)
    fixture.grid.restart(id)
  }
  await fixture.simulation.run(15_000)
  await fixture.write('/other')
  expect(await damageOf(fixture)).toEqual({ objectsCount: 2, filesCount: 1, snapshotFilesCount: 0 })
  expect([await pathsSeenBy(fixture, 0), await pathsSeenBy(fixture, 1)]).toEqual([['private/a'], []])
  await expect(read(fixture, place.path)).rejects.toThrow('home:/private/a is damaged')
  expect((await read(fixture, '/other')).length).toBe(OBJECT_BYTES_MAX)
  await fixture.do(({ volume }) => volume.execute('done', { type: 'remove', place, isDirectory: false }))
  expect(await damageOf(fixture)).toBeUndefined()
})

test('a file whose last good copy is asleep is unavailable, not damaged', async () => {
  const fixture = await VolumeFixture.begin()
  const { grid, simulation } = fixture
  await fixture.write('/a')
  const [rotten, asleep] = (await fixture.storesOf('/a'))
    .flat()
    .sort((one, other) => grid.ids.indexOf(one) - grid.ids.indexOf(other))
  grid.machines.get(rotten!)!.disk.rot(simulation.rng, 1)
  grid.crash(asleep!)
  await expect(read(fixture, '/a')).rejects.toMatchObject({ code: 'STORES_UNREACHABLE' })
  expect(await damageOf(fixture)).toBeUndefined()
  expect(await pathsSeenBy(fixture, 0)).toEqual([])
})

test('good data repairs a snapshot too, even if it is written to other stores', async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 1, quorumCount: 1 })
  await fixture.write('/a')
  const bytes = await read(fixture, '/a')
  await fixture.do(({ volume }) => volume.execute('done', { type: 'make-snapshot', name: 'old' }))
  await fixture.do(({ volume }) =>
    volume.execute('done', { type: 'remove', place: { path: '/a' }, isDirectory: false }),
  )
  const { disk } = fixture.grid.machines.get((await fixture.storesOf('/.snap/old/a'))[0]![0]!)!
  disk.rot(fixture.simulation.rng, 1)
  disk.isFull = true
  await expect(read(fixture, '/.snap/old/a')).rejects.toMatchObject({ code: 'OBJECT_CORRUPT' })
  expect(await damageOf(fixture)).toMatchObject({ filesCount: 0, snapshotFilesCount: 1 })
  await fixture.do(({ writer, volume }) =>
    writer.write(volume, '/b', ReadableStream.from([bytes]), { mode: 0o644, signal: new Abort() }),
  )
  expect(await damageOf(fixture)).toBeUndefined()
  expect(Buffer.compare(await read(fixture, '/.snap/old/a'), bytes)).toBe(0)
})

test('an append stays on the stores of its base, and is sent whole to one that has lost it', async () => {
  const fixture = await VolumeFixture.begin()
  const data = Buffer.alloc(30_000, 'a line of a log\n')
  const write = (length: number): Promise<unknown> =>
    fixture.do(({ writer, volume }) =>
      writer.write(volume, '/log', ReadableStream.from([data.subarray(0, length)]), {
        mode: 0o644,
        signal: new Abort(),
      }),
    )
  await write(10_000)
  const stores = await fixture.storesOf('/log')
  for (const length of [15_000, 20_000, 30_000]) {
    fixture.grid.machines.get(stores[0]![0]!)!.disk.rot(fixture.simulation.rng, 1)
    await write(length)
    expect(await fixture.storesOf('/log')).toEqual(stores)
  }
  expect(data.equals(await read(fixture, '/log'))).toBe(true)
})
