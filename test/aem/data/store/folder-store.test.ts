import { appendFileSync, existsSync, globSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  CHUNK_BYTES,
  decodeRoot,
  encodeManifest,
  sha256Of,
  transfer,
  type Entry,
} from '../../../../aem/data/folders/index.ts'
import type { FolderStore, SnapshotName } from '../../../../aem/data/store/index.ts'
import { ChunkFiles } from '../../../../aem/data/store/chunk-files.ts'
import { failCalls, failFlushes } from '../failing-disk.ts'
import { folderWith, openStore, upload } from '../folders/fixture.ts'

const HOUR_MS = 3_600_000

test('asks only for the chunks that it lacks, also after a restart', async () => {
  const [root, folder] = [folderWith({}), folderWith({ big: Buffer.alloc(CHUNK_BYTES + 1, 1), a: 'same', b: 'same' })]
  expect((await upload(openStore({}, root), folder)).sentBytes).toBe(CHUNK_BYTES + 5)
  appendFileSync(join(folder, 'big'), 'x')
  expect((await upload(openStore({}, root), folder)).sentBytes).toBe(2)
})

test('shares nothing between users, and serves only the chunks of the named snapshot', async () => {
  const [store, folder] = [openStore(), folderWith({ a: 'one' })]
  await upload(store, folder)
  expect((await upload(store, folder, 'other')).sentBytes).toBe(3)
  const second = await upload(store, folderWith({ b: 'two' }))
  await expect(store.readBatch(second, [sha256Of('one')])).rejects.toMatchObject({ code: 'DENIED' })
})

test('never returns a damaged chunk, and asks for it again', async () => {
  const [root, folder] = [folderWith({}), folderWith({ a: 'one', b: 'other' })]
  const store = openStore({}, root)
  const name = await upload(store, folder)
  writeFileSync(globSync(`${root}/**/${sha256Of('one')}`)[0]!, 'two')
  await expect(store.readBatch(name, [sha256Of('one')])).rejects.toMatchObject({ code: 'OBJECT_CORRUPT' })
  expect((await upload(store, folder)).sentBytes).toBe(3)
})

test('a transfer of the wrong content ends', async () => {
  const sink = openStore().sink({ owner: 'owner', sha256: sha256Of('root') })
  await expect(transfer(async () => [Buffer.from('wrong')], sink)).rejects.toMatchObject({ code: 'TRANSFER_FAILED' })
})

test('evicts the least recently used snapshots, but none that is new or that an unfinished job needs', async () => {
  let [nowMs, isRunning] = [Date.UTC(2030, 0), true]
  const root = folderWith({})
  const store = openStore({ bytesMax: 25_000, wallMs: () => nowMs, isUnfinished: () => isRunning }, root)
  const letters = ['a', 'b', 'c']
  const stored = (): string[] =>
    letters.filter((one) => globSync(`${root}/**/${sha256Of(one.repeat(10_000))}`).length > 0)
  for (const letter of letters) {
    nowMs += 1_000
    const name = await upload(store, folderWith({ file: letter.repeat(10_000) }))
    if (letter === 'a') store.touch(name, 'job')
  }
  const after = async (hours: number): Promise<string[]> => {
    nowMs += hours * HOUR_MS
    await store.collectGarbage()
    return stored()
  }
  expect(await after(0)).toEqual(letters)
  expect(await after(1)).toEqual(['a', 'c'])
  expect(await after(200)).toEqual(['a'])
  isRunning = false
  expect(await after(200)).toEqual([])
  expect(globSync(`${root}/*/uses/*`)).toEqual([])
})

test("removes a discarded job's snapshot at once, unless another job keeps it", async () => {
  const store = openStore({ isUnfinished: () => true })
  const name = await upload(store, folderWith({ file: 'private' }))
  for (const jobId of ['first', 'second']) store.touch(name, jobId)
  const isStoredWithout = async (jobId: string): Promise<boolean> => {
    await store.discard(jobId)
    await store.collectGarbage()
    return store.has(name, sha256Of('private'))
  }
  expect([await isStoredWithout('first'), [...(await store.pins()).keys()]]).toEqual([true, ['second']])
  expect(await isStoredWithout('second')).toBe(false)
})

test('asks again for a chunk that a killed daemon left incomplete', async () => {
  const [root, folder] = [folderWith({}), folderWith({ a: 'one', b: 'other' })]
  const name = await upload(openStore({}, root), folder)
  for (const sha256 of [sha256Of('one'), name.sha256]) writeFileSync(globSync(`${root}/*/chunks/*/${sha256}`)[0]!, '')
  const store = openStore({}, root)
  expect((await upload(store, folder)).sentBytes).toBe(3)
  expect(Buffer.from(store.read(name, sha256Of('one'))).toString()).toBe('one')
})

/** Stores a snapshot with a manifest of several pages. Only its first and last files have content. */
async function storeEdit(store: FolderStore, last: string): Promise<SnapshotName & { sentBytes: number }> {
  const texts = ['first', ...Array.from({ length: 3_000 }, () => ''), last]
  const entries = texts.map((text, at): Entry => {
    const content = { size: text.length, chunks: text ? [sha256Of(text)] : [] }
    return { type: 'file', path: sha256Of(String(at)).repeat(6), mode: 0o644, mtimeMs: 0, ...content }
  })
  const { sha256, chunks } = encodeManifest(entries, 'content-defined')
  for (const text of ['first', last]) chunks.set(sha256Of(text), Buffer.from(text))
  const name = { owner: 'owner', sha256 }
  const sentBytes = await transfer(async (wanted) => wanted.map((one) => chunks.get(one.sha256)!), store.sink(name))
  return { ...name, sentBytes }
}

test('after an edit, parses only the changed pages of the manifest', async () => {
  const store = openStore()
  const [before, after] = [await storeEdit(store, 'a'), await storeEdit(store, 'bb')]
  const [old, edited] = [await store.manifest(before), await store.manifest(after)]
  expect(after.sentBytes).toBe(2)
  expect(edited.entries[1]).toBe(old.entries[1])
  expect(edited).toEqual(await openStore({}, store.root).manifest(after))
})

test('after an edit, reads only the changed pages, and still serves every chunk', async () => {
  const store = openStore()
  const before = await storeEdit(store, 'a')
  const read = vi.spyOn(ChunkFiles.prototype, 'read')
  onTestFinished(() => read.mockRestore())
  const after = await storeEdit(store, 'bb')
  const names = read.mock.calls.map(([sha256]) => sha256)
  const { pages } = decodeRoot(store.read(before, before.sha256))
  expect(pages.length).toBeGreaterThan(2)
  expect(pages.filter(({ sha256 }) => names.includes(sha256))).toEqual([])
  expect((await store.readBatch(after, [sha256Of('bb'), sha256Of('first')])).map(String)).toEqual(['bb', 'first'])
  await expect(store.readBatch(after, [sha256Of('a')])).rejects.toMatchObject({ code: 'DENIED' })
})

test.for(['damage', 'an emptied store', 'an hour'])('checks unchanged chunks again after %s', async (event) => {
  let nowMs = Date.now()
  const store = openStore({ wallMs: () => nowMs })
  const name = await storeEdit(store, 'a')
  nowMs += HOUR_MS / 2
  await storeEdit(store, 'b')
  writeFileSync(globSync(`${store.root}/**/${sha256Of('first')}`)[0]!, '')
  if (event === 'damage') expect(() => store.read(name, sha256Of('first'))).toThrow('damaged')
  else if (event === 'an hour') nowMs += HOUR_MS / 2
  else rmSync(join(store.root, 'owner'), { recursive: true })
  expect((await storeEdit(store, 'c')).sentBytes).toBe('first'.length + 1)
})

test('a full disk fails an upload, leaves no partial chunk, and keeps those that were written', async () => {
  const [store, folder] = [openStore(), folderWith({ a: 'one', b: 'other' })]
  // With its directory in place, a chunk is written under its own name.
  const chunk = `owner/chunks/${sha256Of('other')[0]}/${sha256Of('other')}`
  folderWith({ [`${dirname(chunk)}/`]: '' }, store.root)
  const fault = failCalls('writeFileSync', 'ENOSPC', (path) => path.endsWith(chunk))
  await expect(upload(store, folder)).rejects.toMatchObject({ code: 'DISK_FULL' })
  expect(existsSync(join(store.root, chunk))).toBe(false)
  fault.repair()
  expect((await upload(store, folder)).sentBytes).toBe('other'.length)
})

test.for([2, 20])('after a failed flush, asks again for all %i new chunks and for no earlier one', async (count) => {
  const [store, folder] = [openStore(), folderWith({ old: 'earlier' })]
  const earlier = await upload(store, folder)
  folderWith(Object.fromEntries(Array.from({ length: count }, (_, at) => [at, String(at).padEnd(10)])), folder)
  const fault = failFlushes()
  await expect(upload(store, folder)).rejects.toMatchObject({ code: 'STORE_FAILED' })
  fault.repair()
  expect((await store.missing(earlier)).chunks).toEqual([])
  expect((await upload(store, folder)).sentBytes).toBe(count * 10)
})

test('collection removes nothing if the manifest of a needed snapshot cannot be read', async () => {
  const root = folderWith({})
  const name = await upload(openStore({}, root), folderWith({ a: 'one' }))
  const store = openStore({}, root)
  const fault = failCalls('readFileSync', 'EMFILE', (path) => path.endsWith(name.sha256))
  await expect(store.collectGarbage()).rejects.toThrow('EMFILE')
  fault.repair()
  expect((await store.missing(name)).chunks).toEqual([])
})

test('keeps the manifest of an upload for a year after its contents have gone', async () => {
  let nowMs = Date.UTC(2030, 0)
  const store = openStore({ wallMs: () => nowMs })
  const [kept, other] = [await upload(store, folderWith({ a: 'one' })), await upload(store, folderWith({ b: 'two' }))]
  store.keepManifest(kept)
  nowMs += 30 * 24 * HOUR_MS
  await store.collectGarbage()
  expect((await store.findManifest(kept))?.entries.map(({ path }) => path)).toEqual(['a'])
  expect([await store.findManifest(other), store.has(kept, sha256Of('one'))]).toEqual([undefined, false])
  expect((await store.missing(kept)).chunks).toMatchObject([{ sha256: sha256Of('one') }])
  nowMs += 365 * 24 * HOUR_MS
  await store.collectGarbage()
  expect(await store.findManifest(kept)).toBeUndefined()
})
