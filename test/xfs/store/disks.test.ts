import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { TaskStatus } from '../../../overlay/index.ts'
import { SILENT } from '../../../sim/groups/index.ts'
import { Disks, listExternalDisks, objectHash, openStore, type ObjectStore } from '../../../xfs/store/index.ts'
import { ObjectIndex } from '../../../xfs/store/object-index.ts'
import { maintainStore } from '../../../xfs/store/open-store.ts'

const OBJECTS = Array.from({ length: 40 }, (_, number) => {
  const bytes = Buffer.alloc(5_000, number)
  return { name: { volume: 'home', hash: objectHash(bytes) }, bytes }
})
const runtime = { nowMs: 0, wallMs: 0, tasks: new Set<TaskStatus>() }
let root: string
let disks: Disks | undefined
let lossesCount: number

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'roost-disks-'))
  for (const name of ['a', 'b']) mkdirSync(at(name))
  lossesCount = 0
})
afterEach(async () => {
  await disks?.close()
  rmSync(root, { recursive: true })
})

const at = (name: string): string => join(root, name)
const fill = (store: ObjectStore): Promise<unknown> =>
  Promise.all(OBJECTS.map(({ name, bytes }) => store.put(name, bytes)))
const readableCount = async (store: ObjectStore): Promise<number> =>
  (await Promise.allSettled(OBJECTS.map(({ name }) => store.get(name)))).filter(({ status }) => status === 'fulfilled')
    .length

async function restart(names?: string[], { node = 'one', limitBytes = Infinity } = {}): Promise<Disks> {
  await disks?.close()
  return (disks = await Disks.open({
    dataDir: at(node),
    node,
    log: SILENT,
    runtime,
    directories: names?.map(at),
    limitBytes: () => limitBytes,
    onDamaged: () => {},
    onLoss: () => lossesCount++,
  }))
}

function unmount(name: string): void {
  renameSync(at(name), at('unmounted'))
  mkdirSync(at(name))
}

test('losing a disk costs only its objects, writes nothing in its place, and is undone when it returns', async () => {
  const node = await restart(['a', 'b'])
  await fill(node.store)
  const [onA = 0, onB] = node.all.map(({ store }) => store!.usage.objectsCount)
  expect(onB).toBeGreaterThan(0)
  unmount('b')
  expect(await readableCount(node.store)).toBe(onA)
  await fill(node.store)
  await node.check()
  expect([lossesCount, await readableCount(node.store), readdirSync(at('b'))]).toEqual([1, 40, []])
  renameSync(at('unmounted'), at('b'))
  await node.check()
  expect(node.all.map(({ store }) => store!.usage.objectsCount)).toEqual([40, onB])
  const listed: string[] = []
  for await (const { hash } of node.store.names('home')) listed.push(hash)
  expect(listed).toEqual(OBJECTS.map(({ name }) => name.hash).sort())
  for (const { name } of OBJECTS) await node.store.delete(name)
  expect(node.store.usage).toMatchObject({ objectsCount: 0, usedBytes: 0 })
})

test('does not start empty on a mount point until the disk is declared replaced', async () => {
  await (await restart()).close()
  unmount('one/store')
  const node = await restart()
  await expect(fill(node.store)).rejects.toThrow(`${at('one/store')} is missing`)
  expect([node.store.usage.freeBytes, readdirSync(at('one/store'))]).toEqual([0, []])
  expect(node.store.deficitBytes).toBe(Infinity)
  await expect(node.replace(at('a'))).rejects.toThrow('not a disk of this node')
  await node.replace(at('one/store'))
  await expect(node.replace(at('one/store'))).rejects.toThrow('in use')
  await fill(node.store)
  expect(await readableCount((await restart()).store)).toBe(40)
})

test('reports a replaced disk as lost even if that cannot be recorded yet, and records it later', async () => {
  await restart(['a'])
  unmount('a')
  const node = await restart(['a'])
  renameSync(at('one/disks'), at('record'))
  writeFileSync(at('one/disks'), '')
  await expect(node.replace(at('a'))).rejects.toThrow(at('one/disks'))
  expect(lossesCount).toBe(1)
  await fill(node.store)
  rmSync(at('one/disks'))
  renameSync(at('record'), at('one/disks'))
  await node.check()
  expect(await readableCount((await restart(['a'])).store)).toBe(40)
})

test('adopts an older store, moves it to the configured disks, and follows a disk to a new path', async () => {
  const older = await openStore({ directory: at('one/store'), capacityBytes: 1e9 })
  await fill(older)
  await older.close()
  const node = await restart(['a', 'b'])
  expect(await readableCount(node.store)).toBe(40)
  await vi.waitUntil(() => node.check().then(() => node.all.length === 2), { timeout: 30_000 })
  await node.close()
  renameSync(at('b'), at('c'))
  const moved = await restart(['a', 'c'])
  await moved.check()
  expect([await readableCount(moved.store), listExternalDisks(at('one'))]).toEqual([40, [at('a'), at('c')]])
})

test("shares one limit, and refuses a mistyped directory and another node's", async () => {
  const { store } = await restart(['a', 'b'], { limitBytes: 50_000 })
  for (const { name, bytes } of OBJECTS)
    await store.put(name, bytes).catch(({ code }) => expect(code).toBe('STORE_FULL'))
  expect(store.usage).toEqual({ objectsCount: 6, usedBytes: 49_152, freeBytes: 848 })
  expect((await restart(['a', 'b'], { limitBytes: 40_000 })).store.deficitBytes).toBe(9_152)
  expect((await restart(['a', 'typo'], { node: 'two' })).all.map(({ problem }) => problem?.message)).toEqual([
    expect.stringContaining('belongs to node one'),
    expect.stringContaining('does not exist'),
  ])
})

test.each([[['link']], [['a', 'link']]])('opens a disk once if a second path to it appears late: %j', async (names) => {
  await fill((await restart(['a'])).store)
  const node = await restart(names)
  symlinkSync(at('a'), at('link'))
  await node.check()
  expect(node.all.map(({ path }) => path)).toEqual([at(names[0]!)])
  expect([await readableCount(node.store), lossesCount]).toEqual([40, 0])
  expect(await readableCount((await restart(names)).store)).toBe(40)
})

test('empties a disk into an outdated copy of itself', async () => {
  const { store } = await restart(['a'])
  cpSync(at('a'), at('b'), { recursive: true })
  await fill(store)
  const node = await restart(['b'])
  await vi.waitUntil(() => node.check().then(() => node.all.length === 1), { timeout: 30_000 })
  expect(await readableCount(node.store)).toBe(40)
})

test('each disk is scrubbed and compacted until it is closed', async () => {
  await restart(['a', 'b'])
  const succeeded = (): string[] =>
    [...runtime.tasks].filter((task) => 'lastSuccessAtMs' in task).map(({ name, about }) => `${about} ${name}`)
  for (const name of ['a', 'b'])
    await expect
      .poll(succeeded, { timeout: 30_000 })
      .toEqual(expect.arrayContaining([`${at(name)} store scrub`, `${at(name)} store compaction`]))
  await disks!.close()
  await expect.poll(() => runtime.tasks.size).toBe(0)
})

test('a scrub and a compaction that cannot read the index are logged', async () => {
  const opening = vi.spyOn(ObjectIndex, 'open')
  const store = await openStore({ directory: at('a'), capacityBytes: 1e9 })
  const index: ObjectIndex = await opening.mock.results[0]!.value
  opening.mockRestore()
  await index.close()
  const failed: unknown[] = []
  maintainStore(store, { runtime, log: { ...SILENT, warn: ({ task }) => void failed.push(task) } }, at('a'))
  await expect.poll(() => failed.toSorted()).toEqual(['store compaction', 'store scrub'])
  await store.close()
})
