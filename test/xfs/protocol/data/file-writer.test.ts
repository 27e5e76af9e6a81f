import { expect, onTestFinished, test, vi } from 'vitest'
import { VOLUME } from '../../../../sim/files/index.ts'
import { Abort, RoostError } from '../../../../overlay/index.ts'
import { LocalObjects, OBJECT_BYTES_MAX, VolumeSession, type WriteOptions } from '../../../../xfs/protocol/index.ts'
import { VolumeFixture } from './volume-fixture.ts'
import { SLOW } from '../../../support/long-test.ts'

/** Writes `count` deterministic chunks. Returns how many the writer consumed, and the error code if any. */
async function write(
  fixture: VolumeFixture,
  path: string,
  count: number,
  how: Partial<WriteOptions> & { breaks?: true } = {},
) {
  let readCount = 0
  const chunks = async function* (): AsyncGenerator<Uint8Array> {
    while (readCount < count) yield new Uint8Array(OBJECT_BYTES_MAX).fill(++readCount)
    if (how.breaks) throw new Error('connection lost')
  }
  const code = await fixture
    .do(({ writer, volume }) => writer.write(volume, path, chunks(), { mode: 0o644, signal: new Abort(), ...how }))
    .then(
      () => undefined,
      (thrown: { code?: string }) => thrown.code ?? 'broken',
    )
  return { readCount, code }
}

const sentMib = ({ simulation }: VolumeFixture): number => simulation.counts.bytesSent / 2 ** 20

test('rejects a large file that cannot be written before uploading it', SLOW, async () => {
  const fixture = await VolumeFixture.begin({ quotaBytes: 10 * OBJECT_BYTES_MAX })
  await fixture.write('/there')
  expect(await write(fixture, '/no/such', 5)).toEqual({ readCount: 1, code: 'ENOENT' })
  expect(await write(fixture, '/there', 5, { ifVersion: 0 })).toEqual({ readCount: 1, code: 'EEXIST' })
  const expectedBytes = 20 * OBJECT_BYTES_MAX
  expect(await write(fixture, '/large', 20, { expectedBytes })).toEqual({ readCount: 1, code: 'EDQUOT' })
  expect(await write(fixture, '/of-unknown-length', 200)).toEqual({ readCount: 65, code: 'EDQUOT' })
})

test('resumes an interrupted write, even after a daemon restart', SLOW, async () => {
  const fixture = await VolumeFixture.begin()
  const disks = [...fixture.grid.machines.values()].map(({ disk }) => disk)
  expect(await write(fixture, '/a', 40, { breaks: true })).toMatchObject({ code: 'broken' })
  await fixture.simulation.run(5_000)
  const copiesCount = disks.reduce((sum, { names }) => sum + names.length, 0)
  expect(copiesCount).toBeGreaterThan(40)
  fixture.grid.crash(fixture.grid.ids[0]!)
  fixture.grid.restart(fixture.grid.ids[0]!)
  await fixture.simulation.run(20_000)

  const beforeMib = sentMib(fixture)
  expect(await write(fixture, '/a', 40)).toEqual({ readCount: 40, code: undefined })
  expect(sentMib(fixture) - beforeMib).toBeLessThan(80 - copiesCount + 1)
  expect((await fixture.storesOf('/a')).map((stores) => stores.length)).toEqual(Array(40).fill(2))
})

test('a rate limit counts only the chunks that the stores lack', SLOW, async () => {
  const fixture = await VolumeFixture.begin()
  const secondsFor = async (path: string, chunksCount: number): Promise<number> => {
    const startMs = fixture.simulation.nowMs
    expect(await write(fixture, path, chunksCount, { bytesPerS: OBJECT_BYTES_MAX / 10 })).toMatchObject({
      code: undefined,
    })
    return (fixture.simulation.nowMs - startMs) / 1_000
  }
  expect(Math.round((await secondsFor('/a', 12)) / 10)).toBe(12)
  expect(Math.round((await secondsFor('/b', 16)) / 10)).toBe(4)
})

test('reports ENOSPC for full stores but not for unreachable ones', async () => {
  const full = await VolumeFixture.begin()
  for (const { disk } of [...full.grid.machines.values()].slice(1)) disk.isFull = true
  expect(await write(full, '/a', 1)).toMatchObject({ code: 'ENOSPC' })
  await full.simulation.run(20_000)
  expect(await write(full, '/a', 1)).toMatchObject({ code: 'ENOSPC' })
  const few = await VolumeFixture.begin({ copiesCount: 4, quorumCount: 4 }, 3)
  expect(await write(few, '/a', 1)).toMatchObject({ code: 'STORES_UNREACHABLE' })
})

test('stores nothing for a member who has a key, if the catalog says that the volume is not encrypted', async () => {
  const fixture = await VolumeFixture.begin({}, 3)
  const writing = fixture.do(({ writer, volumes, member, parts }) => {
    const volume = new VolumeSession(volumes.of(VOLUME), { ...member, key: new Uint8Array(32) }, parts.host)
    return writer.write(volume, '/a', ReadableStream.from([Buffer.from('secret')]), {
      mode: 0o644,
      signal: new Abort(),
    })
  })
  await expect(writing).rejects.toMatchObject({ code: 'KEY_REQUIRED' })
  expect([...fixture.grid.machines.values()].flatMap(({ disk }) => disk.names)).toEqual([])
})

test('searches again if it remembers too few stores for the write quorum', async () => {
  const fixture = await VolumeFixture.begin()
  const disks = [...fixture.grid.machines.values()].slice(1).map(({ disk }) => disk)
  for (const disk of disks) disk.isFull = true
  await fixture.simulation.run(20_000)
  expect(await write(fixture, '/a', 1)).toMatchObject({ code: 'ENOSPC' })
  for (const disk of disks) disk.isFull = false
  expect(await write(fixture, '/a', 1)).toEqual({ readCount: 1, code: undefined })
})

test('rejects a revoked capability within a minute, and renews it automatically for permitted members', async () => {
  const fixture = await VolumeFixture.begin()
  await fixture.write('/a')
  const { stores, extents } = await fixture.do(({ volume }) =>
    volume.query('file', { type: 'open', place: { path: '/a' } }),
  )
  const name = { volume: fixture.grid.catalog!.volume!.id, hash: extents[0]!.hash }
  const capability = await fixture.do(({ volume }) => volume.capability('read'))
  const show = () => fixture.do(({ objects }) => objects.get(stores[0]!, name, { capability }))
  await show()
  await fixture.do(({ volume }) => volume.execute('done', { type: 'revoke' }))
  await fixture.simulation.run(61_000)
  await expect(show()).rejects.toMatchObject({ code: 'DENIED', message: expect.stringContaining('revoked') })
  const bytes = await fixture.do(({ volume, objects }) =>
    volume.withCapability('read', (other) => objects.get(stores[0]!, name, { capability: other })),
  )
  expect(bytes).toHaveLength(OBJECT_BYTES_MAX)
  await fixture.write('/b')
})

test('accepts a large file after its pin expired while the catalog was idle', async () => {
  const fixture = await VolumeFixture.begin()
  await fixture.write('/f')
  await fixture.do(({ volume }) => volume.execute('entry', { type: 'pin', place: { path: '/f' }, forMs: 5_000 }))
  const write = (): Promise<unknown> =>
    fixture.do(({ writer, volume }) => {
      const bytes = new Uint8Array(2 * OBJECT_BYTES_MAX).fill(9)
      return writer.write(volume, '/f', ReadableStream.from([bytes]), {
        mode: 0o644,
        signal: new Abort(),
        expectedBytes: bytes.length,
      })
    })
  await expect(write()).rejects.toMatchObject({ code: 'EBUSY' })
  await fixture.simulation.run(6_000)
  await write()
})

test("does not reuse one member's capability for another, even on a catalog replica", async () => {
  const fixture = await VolumeFixture.begin()
  await fixture.do(({ volume }) => volume.capability('read'))
  const asking = fixture.do(({ volumes }) => volumes.of(VOLUME).capability('read', fixture.grid.ids[1]!))
  await expect(asking).rejects.toMatchObject({ code: 'SIGNATURE_REQUIRED' })
})

/** Lets a test replace the stores' answers, and counts the chunks that the writer itself sends. */
function interceptStores(replace: (request: any) => Promise<Uint8Array> | undefined = () => undefined) {
  const { answer } = LocalObjects.prototype
  const seen = { uploadsCount: 0 }
  const spy = vi.spyOn(LocalObjects.prototype, 'answer').mockImplementation(function (this: LocalObjects, ...args) {
    if (args[2].body.length > 0) seen.uploadsCount++
    return replace(args[1]) ?? answer.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  return seen
}

test('sends each chunk once for three copies', async () => {
  const [fixture, seen] = [await VolumeFixture.begin({ copiesCount: 3 }), interceptStores()]
  await fixture.write('/a', 8)
  expect(seen.uploadsCount).toBe(8)
  expect((await fixture.storesOf('/a')).map((stores) => stores.length)).toEqual(Array(8).fill(3))
})

test.each<[string, () => Promise<Uint8Array>]>([
  ['fails', () => Promise.reject(new RoostError('STORE_FAILED', 'the disk is gone'))],
  ['hangs', () => new Promise(() => {})],
  ['returns other bytes', async () => new Uint8Array(OBJECT_BYTES_MAX).fill(99)],
])('sends a chunk itself if the store that should pass it on %s', async (_name, relay) => {
  const fixture = await VolumeFixture.begin({ copiesCount: 3, quorumCount: 3 })
  const seen = interceptStores(({ method }) => (method === 'get' ? relay() : undefined))
  await fixture.write('/a', 2)
  expect(seen.uploadsCount).toBeGreaterThanOrEqual(4)
  expect((await fixture.storesOf('/a')).map((stores) => stores.length)).toEqual([3, 3])
})

test("a writer's permit lets one store read one object", async () => {
  const fixture = await VolumeFixture.begin({ copiesCount: 3 })
  interceptStores()
  await fixture.write('/a')
  const { calls, contexts } = vi.mocked(LocalObjects.prototype.answer).mock
  const at = calls.findIndex(([, { method }]) => method === 'get')
  const [[reader, request, rest], store] = [calls[at]!, contexts[at] as LocalObjects]
  const other = fixture.grid.ids.find((id) => id !== reader)!
  expect(await fixture.do(() => store.answer(reader, request, rest))).toHaveLength(OBJECT_BYTES_MAX)
  await expect(store.answer(other, request, rest)).rejects.toThrow('has not permitted')
  const name = { ...request.name, hash: '0'.repeat(64) }
  await expect(store.answer(reader, { ...request, name }, rest)).rejects.toThrow('has not permitted')
})
