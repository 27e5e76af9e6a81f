import { execSync } from 'node:child_process'
import { hash } from 'node:crypto'
import fs, { closeSync, linkSync, lstatSync, mkdirSync, openSync, readFileSync, rmSync, writeSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, onTestFinished, test, vi } from 'vitest'
import { listNames, readTarget } from '../../../../aem/data/folders/index.ts'
import { UnitFolders } from '../../../../aem/execution/folders/index.ts'
import {
  differenceOf,
  recordBaseline,
  restoreBaseline,
  sealResults,
  withBaselineInside,
} from '../../../../aem/execution/results/index.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { newUnit, type Unit } from '../../../../aem/execution/unit.ts'
import { ENVIRONMENT_ARCHIVE } from '../../../../aem/protocol/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { failCalls } from '../../data/failing-disk.ts'
import { folderWith, openStore, upload } from '../../data/folders/fixture.ts'

type Started = Unit & { readonly directory: UnitDirectory }

/** A worker that runs one unit after another from a source folder. */
class Worker {
  readonly source: string
  readonly #root = folderWith({})
  readonly #store = openStore()
  readonly #folders: UnitFolders
  #opened: unknown
  #bytes = 0
  #unitsCount = 0

  constructor(filesCount: number) {
    const names = Array.from({ length: filesCount }, (_, at) => `data/${at >> 2}/${at}`)
    this.source = folderWith({ ...Object.fromEntries(names.map((name) => [name, ''])), big: Buffer.alloc(1024 ** 2) })
    const folders = { bytesMax: Infinity, open: async () => this.#opened }
    this.#folders = new UnitFolders({ root: this.#root, log: { debug() {} }, folders } as never, undefined as never)
  }

  async send(): Promise<void> {
    const name = await upload(this.#store, this.source)
    const manifest = await this.#store.manifest(name)
    this.#opened = { manifest, read: (chunk: string) => this.#store.read(name, chunk), [Symbol.dispose]() {} }
    this.#bytes = manifest.bytes
  }

  async start({ isIsolated = true, setUp, ...fields }: Record<string, unknown> = {}): Promise<Started> {
    const directory = new UnitDirectory(join(this.#root, String((this.#unitsCount += 1))))
    mkdirSync(directory.work, { recursive: true })
    const order = { folder: { snapshot: { bytes: this.#bytes } }, limits: {}, inputs: [], outputs: [], ...fields }
    const unit = Object.assign(newUnit(order as never, 'preparing'), { directory }, isIsolated && { confinement: {} })
    await this.#folders.checkOut(unit)
    if (unit.order.envFrom) rmSync(join(directory.work, ENVIRONMENT_ARCHIVE), { force: true })
    for (const { name } of unit.order.inputs) folderWith({ [name]: 'staged' }, directory.work)
    if (typeof setUp === 'function') setUp(directory.work)
    await this.#folders.recordBaseline(unit)
    return unit
  }

  end(unit: Unit, isReaped = true): Promise<void> {
    return this.#folders.release(unit, { isReaped })
  }
}

function treeOf(root: string): unknown[] {
  return listNames(root).map((name) => {
    const path = `${root}/${name}`
    const stats = lstatSync(path)
    if (stats.isSymbolicLink()) return [name, readTarget(path)]
    const content = stats.isDirectory() ? treeOf(path) : stats.size < 100 && readFileSync(path, 'utf8')
    return [name, stats.mode, Math.floor(stats.mtimeMs), content]
  })
}

/** Counts the synchronous file system calls of `run`, and the characters or bytes that they write. */
async function workOf(run: () => Promise<void>): Promise<{ calls: Record<string, number>; bytes: number }> {
  const names = Object.keys(fs).filter((name) => name.endsWith('Sync') && name !== 'realpathSync') as 'writeSync'[]
  const spies = names.filter((name) => fs[name]).map((name) => [name, vi.spyOn(fs, name)] as const)
  syncBuiltinESMExports()
  try {
    await run()
    const writes = spies.filter(([name]) => /^write(File)?Sync$/.test(name)).flatMap(([, spy]) => spy.mock.calls)
    return {
      calls: Object.fromEntries(spies.map(([name, spy]) => [name, spy.mock.calls.length])),
      bytes: writes.reduce((sum, [, data]) => sum + data.length, 0),
    }
  } finally {
    for (const [, spy] of spies) spy.mockRestore()
    syncBuiltinESMExports()
  }
}

test.each([
  { isIsolated: true, scansCount: 1 },
  { isIsolated: false, scansCount: 2 },
])('after an edit, only scans grow with the folder: $scansCount (isolated: $isIsolated)', async (how) => {
  const secondRunOf = async (filesCount: number): ReturnType<typeof workOf> => {
    const worker = new Worker(filesCount)
    await worker.send()
    await worker.end(await worker.start({ isIsolated: how.isIsolated }))
    folderWith({ 'data/0/0': 'edited' }, worker.source)
    await worker.send()
    return workOf(async () => {
      const unit = await worker.start({ isIsolated: how.isIsolated })
      folderWith({ 'data/1/result': '' }, unit.directory.work)
      await worker.end(unit)
    })
  }
  const [small, large] = [await secondRunOf(20), await secondRunOf(220)]
  const growth = Object.entries(large.calls).map(([name, count]) => [name, count - small.calls[name]!])
  const [files, directories] = [200 * how.scansCount, 50 * how.scansCount]
  expect(Object.fromEntries(growth.filter(([, count]) => count !== 0))).toEqual({
    lstatSync: files + directories,
    openSync: directories,
    readlinkSync: directories,
    readdirSync: directories,
    closeSync: directories,
  })
  // Times and inode numbers vary in length.
  expect(large.bytes - small.bytes).toBeLessThan(100)
})

test.each([
  { how: 'is not isolated', first: { isIsolated: false }, isReaped: true },
  { how: 'has lost its shim', first: {}, isReaped: false },
])('no later unit sees what a process writes that outlives a unit that $how', async ({ first, isReaped }) => {
  const worker = new Worker(4)
  await worker.send()
  const unit = await worker.start(first)
  const fds = ['data/0/0', 'data/0/1'].map((name) => openSync(join(unit.directory.work, name), 'r+'))
  onTestFinished(() => fds.forEach((fd) => closeSync(fd)))
  await worker.end(unit, isReaped)
  for (const fd of fds) {
    writeSync(fd, 'late')
    const next = await worker.start()
    expect(treeOf(next.directory.work)).toEqual(treeOf(worker.source))
    await worker.end(next)
  }
})

test('no later unit sees a write through a hard link', async () => {
  const [worker, outside] = [new Worker(4), folderWith({})]
  await worker.send()
  const unit = await worker.start()
  linkSync(join(unit.directory.work, 'data/0/0'), join(outside, 'link'))
  await worker.end(unit)
  folderWith({ link: 'late' }, outside)
  expect(treeOf((await worker.start()).directory.work)).toEqual(treeOf(worker.source))
})

test.each([
  { size: 'small', bytes: 0 },
  { size: 'large', bytes: 5 * 1024 ** 2 },
])('in a $size folder, a file with only a new change time is a result if its contents differ', async ({ bytes }) => {
  const worker = new Worker(4)
  folderWith({ rewritten: 'old', big: Buffer.alloc(bytes) }, worker.source)
  // A checkout adds half a microsecond to a time.
  const setTime = (path: string): void => fs.utimesSync(path, 1e9, 1e9 + 5e-7)
  for (const name of ['rewritten', 'big']) setTime(join(worker.source, name))
  await worker.send()
  const unit = await worker.start()
  for (const [name, content] of Object.entries({ rewritten: 'new', big: Buffer.alloc(bytes) })) {
    const path = join(unit.directory.work, name)
    const { ctimeMs } = lstatSync(path)
    fs.writeFileSync(path, content)
    do setTime(path)
    while (lstatSync(path).ctimeMs === ctimeMs)
  }
  await worker.end(unit)
  const { entries } = await differenceOf(unit.directory)
  expect([...entries]).toMatchObject([{ type: 'file', name: 'rewritten', base: { bytes: 3 } }])
  expect(readFileSync(join(unit.directory.work, 'rewritten'), 'utf8')).toBe('new')
})

test.each([
  { size: 'small', bytes: 0 },
  { size: 'reused', bytes: 1024 ** 2 },
])('in a $size folder, an element that writes a file as it was has it as a result', async ({ bytes }) => {
  const worker = new Worker(4)
  folderWith({ source: 'same', linked: 'x', 'set-up': 'y', big: Buffer.alloc(bytes) }, worker.source)
  execSync('cp -p source copy', { cwd: worker.source })
  await worker.send()
  const resultsOf = async (command: string): Promise<string[]> => {
    const setUp = (work: string): void => fs.chmodSync(join(work, 'set-up'), lstatSync(join(work, 'set-up')).mode)
    const unit = await worker.start({ array: { index: 1 }, inputs: [{ name: 'staged' }], setUp })
    execSync(command, { cwd: unit.directory.work })
    await worker.end(unit)
    return [...(await differenceOf(unit.directory)).entries].map(({ name }) => name).sort()
  }
  expect(await resultsOf('cp -p source copy; ln linked link')).toEqual(['copy', 'link'])
  expect(await resultsOf('cat source copy linked')).toEqual([])
})

test('a rewritten input is a result without the record of the checkout, and after a checkpoint', async () => {
  const worker = new Worker(4)
  folderWith({ rewritten: 'old', linked: 'same' }, worker.source)
  const setTime = (path: string): void => fs.utimesSync(path, 1e9, 1e9 + 5e-7)
  setTime(join(worker.source, 'rewritten'))
  await worker.send()
  const { directory } = await worker.start()
  const [claim, path] = [join(directory.path, 'claim'), join(directory.work, 'rewritten')]
  fs.writeFileSync(claim, '')
  expect([...(await differenceOf(directory)).entries]).toEqual([])

  fs.writeFileSync(path, 'new')
  do setTime(path)
  while (lstatSync(path).ctimeMs <= lstatSync(claim).mtimeMs)
  fs.linkSync(join(directory.work, 'linked'), join(directory.path, 'link'))
  const expected = [{ type: 'file', name: 'rewritten', base: { bytes: 3 } }]
  expect([...(await differenceOf(directory)).entries]).toMatchObject(expected)
  const moved = { path: folderWith({}), work: directory.work }
  await withBaselineInside(directory, () => restoreBaseline(moved))
  expect([...(await differenceOf(moved)).entries]).toMatchObject(expected)
})

test('a copy that has waited for an hour is scanned again', async () => {
  const worker = new Worker(4)
  await worker.send()
  const unit = await worker.start()
  const fd = openSync(join(unit.directory.work, 'data/0/0'), 'r+')
  await worker.end(unit)
  writeSync(fd, 'late')
  closeSync(fd)
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 3_600_000)
  onTestFinished(() => clock.mockRestore())
  expect(treeOf((await worker.start()).directory.work)).toEqual(treeOf(worker.source))
})

test('the amendments to a baseline do not pile up, and a checkpoint carries them', SLOW, async () => {
  const worker = new Worker(20)
  for (let round = 0; round < 20; round++) {
    folderWith({ note: `round ${round}` }, worker.source)
    await worker.send()
    const unit = await worker.start()
    const { path, work } = unit.directory
    const file = join(path, 'baseline-amendments')
    expect(fs.existsSync(file) ? readFileSync(file, 'utf8').split('\n').length : 0).toBeLessThanOrEqual(15)
    const moved = { path: folderWith({}), work }
    await withBaselineInside(unit.directory, () => restoreBaseline(moved))
    expect([...(await differenceOf(moved)).entries]).toEqual([])
    await worker.end(unit)
  }
})

const NAMES = ['a', 'b', 'a/a', 'a/b', 'a/a/a', 'b/a', '.cache', '.cache/a', '.cache/a/a', 'a/.cache/a']
const ACTIONS = ['write', 'mkdir', 'link', 'remove', 'chmod', 'touch', 'rename'] as const
const editsArbitrary = fc.array(fc.tuple(fc.constantFrom(...ACTIONS), fc.constantFrom(...NAMES)), { maxLength: 5 })

/** Applies edits, and gives whatever they touch a time of its own. */
function edit(root: string, edits: readonly (readonly [string, string])[], clock: { nowS: number }): void {
  for (const [action, name] of edits) {
    const [path, parts] = [join(root, name), name.split('/')]
    const parents = parts.slice(1).map((_, at) => join(root, ...parts.slice(0, at + 1)))
    for (const parent of parents) {
      if (lstatSync(parent, { throwIfNoEntry: false })?.isDirectory()) continue
      rmSync(parent, { force: true })
      mkdirSync(parent)
    }
    const stats = lstatSync(path, { throwIfNoEntry: false })
    if (['mkdir', 'link', 'remove'].includes(action) || (action === 'write' && !stats?.isFile()))
      rmSync(path, { recursive: true, force: true })
    if (action === 'write') fs.writeFileSync(path, String(clock.nowS))
    if (action === 'mkdir') mkdirSync(path)
    if (action === 'link') fs.symlinkSync(`target-${clock.nowS}`, path)
    if (action === 'chmod' && stats && !stats.isSymbolicLink()) fs.chmodSync(path, stats.mode ^ 0o010)
    if (action === 'rename' && stats) fs.renameSync(path, join(root, `moved-${clock.nowS}`))
    clock.nowS += 1
    for (const touched of [path, ...parents])
      if (lstatSync(touched, { throwIfNoEntry: false })) fs.lutimesSync(touched, clock.nowS, clock.nowS)
  }
}

test('every unit gets its folder, and has the results that two full scans would find', SLOW, async () => {
  const fields = fc.constantFrom<Record<string, unknown>[]>(
    {},
    {},
    {},
    { isIsolated: false },
    { outputs: ['a/a'] },
    { envFrom: {} },
    { inputs: [{ name: 'staged' }] },
  )
  const rounds = fc.array(fc.tuple(editsArbitrary, fields, editsArbitrary), { minLength: 3, maxLength: 6 })
  const sorted = async (sandbox: Parameters<typeof differenceOf>[0]): Promise<unknown> => {
    const { entries, removedDirectories } = await differenceOf(sandbox)
    return [[...entries].map((entry) => JSON.stringify(entry)).sort(), removedDirectories.toSorted()]
  }
  const property = fc.asyncProperty(rounds, async (all) => {
    const [worker, clock] = [new Worker(24), { nowS: 1e9 }]
    folderWith({ [ENVIRONMENT_ARCHIVE]: '' }, worker.source)
    for (const [byOwner, order, byUnit] of all) {
      edit(worker.source, byOwner, clock)
      await worker.send()
      const unit = await worker.start(order)
      const { work } = unit.directory
      const isShared = (row: unknown): boolean => ![ENVIRONMENT_ARCHIVE, 'staged'].includes((row as string[])[0]!)
      expect(treeOf(work).filter(isShared)).toEqual(treeOf(worker.source).filter(isShared))
      expect(fs.existsSync(join(work, 'staged'))).toBe('inputs' in order)
      expect(fs.existsSync(join(work, ENVIRONMENT_ARCHIVE))).toBe(!('envFrom' in order))
      const scanned = { path: folderWith({}), work }
      const isSentFile = (name: string): boolean => name !== 'staged' && lstatSync(join(work, name)).isFile()
      await recordBaseline(scanned, (name) =>
        isSentFile(name) ? hash('sha256', readFileSync(join(work, name))) : undefined,
      )
      edit(work, byUnit, clock)
      const expected = await sorted(scanned)
      // A restarted daemon has only the stored baseline.
      expect(await sorted(unit.directory)).toEqual(expected)
      await worker.end(unit)
      expect(await sorted(unit.directory)).toEqual(expected)
      for (const { type, name } of (await differenceOf(unit.directory)).entries)
        if (type === 'file' || type === 'link' || type === 'directory') lstatSync(join(work, name))
    }
  })
  await fc.assert(property, { numRuns: 25 })
})

test('a sandbox keeps its results and inputs if it cannot be split', async () => {
  const worker = new Worker(4)
  await worker.send()
  const unit = await worker.start()
  folderWith({ result: 'text' }, unit.directory.work)
  const before = treeOf(unit.directory.work)
  let failuresCount = 0
  failCalls('renameSync', 'ENOSPC', (path) => path.endsWith('.rest') && ++failuresCount > 0)
  await worker.end(unit)
  expect([failuresCount, treeOf(unit.directory.work)]).toEqual([1, before])
  expect(treeOf((await worker.start()).directory.work)).toEqual(treeOf(worker.source))
})

test('a unit gets a fresh copy if it takes a spare one only in part', async () => {
  const worker = new Worker(4)
  await worker.send()
  await worker.end(await worker.start())
  let callsCount = 0
  failCalls('rmdirSync', 'EIO', () => ++callsCount === 1)
  const { directory } = await worker.start()
  expect(callsCount).toBeGreaterThan(0)
  expect(treeOf(directory.work)).toEqual(treeOf(worker.source))
  expect(await sealResults(directory)).toHaveLength(0)
})
