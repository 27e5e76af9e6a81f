import { globSync, readFileSync, rmSync, statSync, truncateSync, writeFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { chunksOf, sha256Of } from '../../../../aem/data/folders/index.ts'
import type { FolderStore, SnapshotName } from '../../../../aem/data/store/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { failCalls, failFlushes } from '../failing-disk.ts'
import { folderWith, noise, openStore, upload } from '../folders/fixture.ts'

const NEEDED = [0, 1, 2, 20, 21, 22]
const textOf = (at: number): string => `<${at}>`.padEnd(100, '.')
const range = (length: number): number[] => Array.from({ length }, (_, at) => at)
const folderOf = (count: number): string => folderWith(Object.fromEntries(range(count).map((at) => [at, textOf(at)])))
const packsOf = ({ root }: FolderStore): string[] => globSync(`${root}/*/chunks/packs/*`)
const read = (store: FolderStore, name: SnapshotName, at: number): string =>
  Buffer.from(store.read(name, sha256Of(textOf(at)))).toString()

test('stores a batch of small files in one file, and finds them after a restart', async () => {
  const [store, folder] = [openStore(), folderOf(600)]
  const name = await upload(store, folder)
  expect(packsOf(store)).toHaveLength(2)
  expect(globSync(`${store.root}/*/chunks/?/*`)).toHaveLength(2)
  const restarted = openStore({}, store.root)
  expect(range(600).map((at) => read(restarted, name, at))).toEqual(range(600).map(textOf))
  expect((await upload(restarted, folder)).sentBytes).toBe(0)
})

test('a damaged chunk costs only itself, also after a restart', async () => {
  const [store, folder] = [openStore(), folderOf(20)]
  const name = await upload(store, folder)
  const [pack] = packsOf(store)
  writeFileSync(pack!, readFileSync(pack!, 'latin1').replace('<7>', '<x>'), 'latin1')
  expect(() => read(store, name, 7)).toThrow('damaged')
  expect(read(store, name, 8)).toBe(textOf(8))
  const restarted = openStore({}, store.root)
  expect((await upload(restarted, folder)).sentBytes).toBe(100)
  expect(read(restarted, name, 7)).toBe(textOf(7))
})

test.for([0, 5, 30, 2_000])('asks again for a pack that a crash cut to %i bytes', async (bytes) => {
  const [store, folder] = [openStore(), folderOf(20)]
  await upload(store, folder)
  truncateSync(packsOf(store)[0]!, bytes)
  expect((await upload(openStore({}, store.root), folder)).sentBytes).toBe(2_000)
  expect(packsOf(store)).toHaveLength(1)
})

test('does not acknowledge chunks whose pack was deleted behind its back', async () => {
  const store = openStore()
  await upload(store, folderOf(20))
  rmSync(packsOf(store)[0]!)
  expect((await upload(store, folderOf(21))).sentBytes).toBe(2_100)
})

test.for([
  [3, 8 + 3 * 136],
  [15, 8 + 20 * 136],
] as const)('collection keeps the %i chunks of 20 that a job needs, in %i bytes', async ([count, bytes]) => {
  let [nowMs, isRunning] = [Date.now(), true]
  const store = openStore({ bytesMax: 0, wallMs: () => nowMs, isUnfinished: () => isRunning })
  await upload(store, folderOf(20))
  const name = await upload(store, folderOf(count))
  store.touch(name, 'job')
  nowMs += 3_600_000
  await store.collectGarbage()
  expect(packsOf(store).map((pack) => statSync(pack).size)).toEqual([bytes])
  for (const reader of [store, openStore({}, store.root)])
    expect(range(count).map((at) => read(reader, name, at))).toEqual(range(count).map(textOf))
  isRunning = false
  nowMs += 3_600_000
  await store.collectGarbage()
  expect(packsOf(store)).toEqual([])
})

test('after finding one damaged chunk, asks again for all that are damaged', async () => {
  const [store, folder] = [openStore(), folderOf(20)]
  const name = await upload(store, folder)
  const [pack] = packsOf(store)
  writeFileSync(pack!, readFileSync(pack!, 'latin1').replace('<7>', '<x>').replace('<9>', '<x>'), 'latin1')
  expect(() => read(store, name, 7)).toThrow('damaged')
  expect((await upload(store, folder)).sentBytes).toBe(200)
  expect(range(20).map((at) => read(store, name, at))).toEqual(range(20).map(textOf))
})

describe('a long transfer', SLOW, () => {
  const MIB = 1024 ** 2
  const uploadCut = (store: FolderStore, folder: string): ReturnType<typeof upload> =>
    upload(store, folder, 'owner', 'content-defined')

  async function expectStored({ root }: FolderStore, name: SnapshotName, content: Buffer): Promise<void> {
    const restarted = openStore({}, root)
    expect((await restarted.missing(name)).chunks).toEqual([])
    const [entry] = (await restarted.manifest(name)).entries.filter((one) => one.type === 'file')
    const chunks = Array.from(chunksOf(entry!), ({ sha256 }) => restarted.read(name, sha256))
    expect(Buffer.concat(chunks).equals(content)).toBe(true)
  }

  test('packs the chunks of large files, flushes the packs, and leaves whole files for cloning', async () => {
    const [store, a, b, flushed] = [openStore(), noise(56 * MIB), noise(MIB / 2, 1), new Set<string>()]
    failFlushes((path) => !flushed.add(path))
    const name = await uploadCut(store, folderWith({ a, b }))
    expect(packsOf(store)).toHaveLength(2)
    expect(packsOf(store).filter((pack) => !flushed.has(pack))).toEqual([])
    expect(globSync(`${store.root}/*/chunks/?/${sha256Of(b)}`)).toHaveLength(1)
    await expectStored(store, name, a)
  })

  test.for(['is full', 'cannot flush'])('loses nothing of an earlier one if the disk %s', async (how) => {
    const [store, first, second] = [openStore(), noise(20 * MIB), noise(20 * MIB, 1)]
    const [earlier, folder] = [await uploadCut(store, folderWith({ a: first })), folderWith({ a: second })]
    let writesCount = 0
    const isPack = (path: string): boolean => path.includes('/packs/')
    const fault =
      how === 'is full'
        ? failCalls('writeSync', 'ENOSPC', (path) => isPack(path) && ++writesCount > 6)
        : failFlushes(isPack)
    await expect(uploadCut(store, folder)).rejects.toMatchObject({
      code: how === 'is full' ? 'DISK_FULL' : 'STORE_FAILED',
    })
    fault.repair()
    await expectStored(store, earlier, first)
    await expectStored(store, await uploadCut(store, folder), second)
  })
})

/** Stores two packs of 20 chunks for `owner`, of which a job needs the first three each. Returns its snapshot. */
async function storeSparsePacks(store: FolderStore, owner = 'owner'): Promise<SnapshotName> {
  await upload(store, folderOf(20), owner)
  await upload(store, folderOf(40), owner)
  const name = await upload(store, folderWith(Object.fromEntries(NEEDED.map((at) => [at, textOf(at)]))), owner)
  store.touch(name, 'job')
  return name
}

test('collection frees the space of other users if the disk is too full to repack the chunks of one', async () => {
  let nowMs = Date.now()
  const store = openStore({ bytesMax: 0, wallMs: () => nowMs, isUnfinished: () => true })
  const name = await storeSparsePacks(store, 'b')
  for (const owner of ['a', 'c']) await upload(store, folderOf(20), owner)
  nowMs += 3_600_000
  failCalls('writeFileSync', 'ENOSPC')
  await expect(store.collectGarbage()).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(globSync(`${store.root}/[ac]/chunks/*/*`)).toEqual([])
  expect(NEEDED.map((at) => read(store, name, at))).toEqual(NEEDED.map(textOf))
})

test.for(['is full', 'cannot flush'])(
  'collection keeps a pack until its successor is durable if the disk %s',
  async (how) => {
    let nowMs = Date.now()
    const store = openStore({ bytesMax: 0, wallMs: () => nowMs, isUnfinished: () => true })
    const name = await storeSparsePacks(store)
    nowMs += 3_600_000
    failFlushes()
    let writesCount = 0
    const full = failCalls('writeFileSync', 'ENOSPC', () => how === 'is full' && ++writesCount > 1)
    await expect(store.collectGarbage()).rejects.toThrow()
    full.repair()
    await expect(store.collectGarbage()).rejects.toMatchObject({ code: 'STORE_FAILED' })
    const restarted = openStore({}, store.root)
    expect(NEEDED.map((at) => read(restarted, name, at))).toEqual(NEEDED.map(textOf))
  },
)
