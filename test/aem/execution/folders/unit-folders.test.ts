import { chmodSync, existsSync, readFileSync, statSync, symlinkSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { UnitFolders } from '../../../../aem/execution/folders/index.ts'
import { ReusedTree } from '../../../../aem/execution/runners/reused-tree.ts'
import { UnitDirectory } from '../../../../aem/execution/unit-directory.ts'
import { newUnit } from '../../../../aem/execution/unit.ts'
import { folderWith, openStore, upload } from '../../data/folders/fixture.ts'

test.each([
  { name: 'notes/report', isReused: true },
  { name: 'link/report', isReused: false },
])('a finished unit keeps the unchanged upload $name', async ({ name, isReused }) => {
  const source = folderWith({ 'notes/report': 'up to date', large: Buffer.alloc(1024 ** 2) })
  symlinkSync('notes', join(source, 'link'))
  const store = openStore()
  const stored = await upload(store, source)
  const manifest = await store.manifest(stored)
  const opened = { manifest, read: (chunk: string) => store.read(stored, chunk), [Symbol.dispose]() {} }
  const directory = new UnitDirectory(folderWith({ 'work/': '' }))
  const access = { bytesMax: Infinity, open: async () => opened }
  const folders = new UnitFolders({ root: directory.path, log: { debug() {} }, folders: access } as never, {} as never)
  const order = {
    folder: { snapshot: { bytes: manifest.bytes } },
    limits: {},
    inputs: [],
    outputs: [],
    uploads: [{ name }],
  }
  const unit = Object.assign(newUnit(order as never, 'preparing'), { directory })

  await folders.checkOut(unit)
  await folders.recordBaseline(unit)
  await folders.release(unit, { isReaped: true })
  expect(readFileSync(join(directory.work, name), 'utf8')).toBe('up to date')
  expect(existsSync(join(directory.work, 'large'))).toBe(!isReused)
})

test("the directories of a runner's next element have their modes and times", async () => {
  const source = folderWith({ 'in/a/x': '1', 'in/b/sub/x': '2' })
  const names = ['in', 'in/b', 'in/b/sub']
  for (const name of names) {
    chmodSync(join(source, name), 0o777)
    utimesSync(join(source, name), 1_000, 1_000)
  }
  const store = openStore()
  const stored = await upload(store, source)
  const manifest = await store.manifest(stored)
  const opened = { manifest, read: (chunk: string) => store.read(stored, chunk), [Symbol.dispose]() {} }
  const directory = new UnitDirectory(folderWith({ 'work/': '' }))
  const dependencies = { root: directory.path, folders: { bytesMax: Infinity, open: async () => opened } }
  const folders = new UnitFolders(dependencies as never, { listOf: async () => ['in/a', 'in/b'] } as never)
  const order = { folder: { snapshot: { bytes: manifest.bytes } }, limits: {}, inputs: [], items: { ownInput: true } }
  const [first, next] = [1, 2].map((index) => ({
    ...newUnit({ ...order, array: { index } } as never, 'preparing'),
    directory,
  }))

  await folders.checkOut(first!)
  const tree = await ReusedTree.scan(directory.work)
  await folders.replaceOwnInputs(first!, next!, tree)
  for (const name of names)
    expect(statSync(join(directory.work, name))).toMatchObject({ mode: 0o40777, mtime: new Date(1e6) })
  expect(tree.findChanges()).toEqual({ found: [], inputs: [] })
})
