import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Collector, Losses, type CatalogQuery, type Health, type Volumes } from '../../../../xfs/protocol/index.ts'
import { objectHash, openStore, type ObjectStore } from '../../../../xfs/store/index.ts'
import { archive } from '../catalog/archive-fixture.ts'
import { CatalogFixture, MIB, STORE } from '../catalog/catalog-fixture.ts'

/** Garbage collection with a real store and a real catalog. Only the network between them is omitted. */

const volume = 'home-000000000000'
/** Later than any upload, however slow the disk is. */
const now = { wallMs: Date.now() + 3_600_000, nowMs: 0 }
let directory: string
let store: ObjectStore
let health: Health | undefined
let fixture: CatalogFixture

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'roost-collector-'))
  store = await openStore({ directory, capacityBytes: 1e9 })
  fixture = new CatalogFixture({ health: () => health })
  health = { atMs: now.wallMs, objectsCount: 1, bytes: 1, byCopies: [0, 0, 1], repairedCount: 0, failedCount: 0 }
})
afterEach(async () => {
  await store.close()
  rmSync(directory, { recursive: true })
})

async function put(text: string): Promise<string> {
  const bytes = Buffer.from(text)
  await store.put({ volume, hash: objectHash(bytes) }, bytes)
  return objectHash(bytes)
}

async function namesLeft(): Promise<string[]> {
  const hashes: string[] = []
  for await (const { hash } of store.names(volume)) hashes.push(hash)
  return hashes
}

function collectorWith({
  sleep = async () => {},
  list = async () => ['home'],
  onQuery = (_query: CatalogQuery) => {},
} = {}): Collector {
  const log = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} }
  const volumes: Volumes = {
    list,
    ofId: () => volumes.of(''),
    of: () => ({
      mayHoldSetAside: () => false,
      query: async (_type: string, query: CatalogQuery) => {
        onQuery(query)
        return fixture.query(query)
      },
    }),
  } as unknown as Volumes
  const host = { runtime: now as never, log, sleep }
  return new Collector({ host, store, volumes, losses: new Losses(volumes) })
}

const collect = (orphanMs: number): Promise<void> => collectorWith().collect(orphanMs)

test('deletes the objects of a freed file, unless another file has them too', async () => {
  const [own, shared] = [await put('own'), await put('shared')]
  const write = (path: string, hashes: string[]): void => {
    const extents = hashes.map((hash) => ({ hash, bytes: 1, stores: [0] }))
    fixture.execute({
      type: 'write',
      place: { path },
      mode: 0o644,
      sizeBytes: hashes.length * MIB,
      stores: [STORE],
      extents,
    })
  }
  write('/freed', [own, shared])
  write('/kept', [shared])
  archive(fixture, '/freed')
  await collect(0)
  expect(await namesLeft()).toEqual([shared])
})

test.each([
  { isFirstStart: false, minutes: [1, 61, 121] },
  { isFirstStart: true, minutes: [61, 121] },
])(
  "lists the grid's volumes at minutes $minutes if isFirstStart is $isFirstStart",
  async ({ isFirstStart, minutes }) => {
    let minute = 0
    const listedAt: number[] = []
    const collector = collectorWith({
      async sleep(delayMs = 0) {
        minute += delayMs / 60_000
        if (minute > 150) throw new Error('stopped')
      },
      async list() {
        listedAt.push(minute)
        return []
      },
    })
    await collector.run({ isFirstStart })
    expect(listedAt).toEqual(minutes)
  },
)

test('deletes only unreferenced objects, after the grace period', async () => {
  const [wanted, orphan] = [await put('wanted'), await put('orphan')]
  const extents = [{ hash: wanted, bytes: 6, stores: [0] }]
  fixture.execute({ type: 'write', place: { path: '/f' }, mode: 0o644, sizeBytes: 6, stores: [STORE], extents })
  await collect(3_600_000)
  expect(new Set(await namesLeft())).toEqual(new Set([wanted, orphan]))
  await collect(0)
  expect(await namesLeft()).toEqual([wanted])
})

test('deletes nothing while the volume is under-replicated or its health is unknown', async () => {
  const orphan = await put('orphan')
  health = { ...health!, byCopies: [0, 1, 0] }
  await collect(0)
  health = undefined
  await collect(0)
  expect(await namesLeft()).toEqual([orphan])
})

test('deletes nothing after a scan so slow that it may have missed an object', async () => {
  const orphan = await put('orphan')
  const onQuery = ({ type }: CatalogQuery): void => {
    if (type === 'held') now.nowMs += 31 * 60_000
  }
  await collectorWith({ onQuery }).collect(0)
  expect(await namesLeft()).toEqual([orphan])
  await collect(0)
  expect(await namesLeft()).toEqual([])
})

test('immediately deletes all objects of a removed volume', async () => {
  await put('young')
  health = undefined
  fixture.execute({ type: 'remove-volume', id: volume })
  await collect(3_600_000)
  expect(await namesLeft()).toEqual([])
})
