import {
  chmodSync,
  lstatSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { WorkingCopy } from '../../../../aem/execution/folders/working-copy.ts'
import { Staging } from '../../../../aem/execution/staging/index.ts'
import { CHUNK_BYTES, diskPath, listNames, readTarget, sha256Of } from '../../../../aem/data/folders/index.ts'
import { folderWith, openStore, upload } from '../../data/folders/fixture.ts'

async function checkOut(
  folder: string,
  root: string,
  previous?: WorkingCopy,
): Promise<{ copy: WorkingCopy; reads: string[] }> {
  const [store, reads] = [openStore(), [] as string[]]
  const name = await upload(store, folder)
  const read = (sha256: string): Uint8Array => (reads.push(sha256), store.read(name, sha256))
  return { copy: await WorkingCopy.checkOut(root, await store.manifest(name), { read, previous }), reads }
}

function treeOf(root: string): unknown[] {
  return listNames(root).map((name) => {
    const path = `${root}/${name}`
    const stats = lstatSync(diskPath(path))
    if (stats.isSymbolicLink()) return [name, readTarget(path)]
    return [name, stats.mode, stats.isDirectory() ? treeOf(path) : sha256Of(readFileSync(diskPath(path)))]
  })
}

test('reproduces modes, times, links, holes, empty directories and odd names', async () => {
  const folder = folderWith({ run: 'x', 'empty/': '', 'a b\n/-é\\*': '', zeros: Buffer.alloc(CHUNK_BYTES) })
  if (process.platform === 'linux') writeFileSync(diskPath(`${folder}/caf\uDCE9`), 'Latin-1')
  chmodSync(join(folder, 'run'), 0o750)
  symlinkSync('nowhere', join(folder, 'link'))
  for (const name of ['run', 'empty']) utimesSync(join(folder, name), 1e9, 1e9 + 0.25)
  const work = folderWith({})
  await checkOut(folder, work)
  expect(treeOf(work)).toEqual(treeOf(folder))
  for (const name of ['run', 'empty']) expect(lstatSync(join(work, name)).mtimeMs).toBeCloseTo(1e12 + 250)
})

test('leaves results in the sandbox, and passes only untouched files to the next unit', async () => {
  const names = ['kept', 'edited', 'deleted', 'mode', 'wanted', 'late', 'updated', 'dropped', 'a/x', 'b/x', 'c/x']
  const folder = folderWith(Object.fromEntries(names.map((name) => [name, name])))
  for (const name of names) utimesSync(join(folder, name), 1e9, 1e9)
  const [unit, outside] = [folderWith({ 'work/': '' }), folderWith({})]
  const [work, spare] = [join(unit, 'work'), join(unit, 'spare')]
  const { copy } = await checkOut(folder, work)

  folderWith({ edited: 'EDITED', 'new/file': 'new', 'blank/': '' }, work)
  for (const name of ['deleted', 'b', 'c']) rmSync(join(work, name), { recursive: true })
  renameSync(join(work, 'a'), join(work, 'b'))
  symlinkSync(outside, join(work, 'c'))
  chmodSync(join(work, 'mode'), 0o700)
  const survey = copy.survey((path) => path === 'wanted')
  await survey.scan(work)
  await copy.split(work, spare, survey)
  expect(listNames(work)).toEqual(['b', 'blank', 'c', 'edited', 'mode', 'new', 'wanted'])

  writeFileSync(join(spare, 'late'), 'LATE')
  writeFileSync(join(folder, 'updated'), 'UPDATED')
  rmSync(join(folder, 'dropped'))
  const { reads } = await checkOut(folder, spare, copy)
  expect(treeOf(spare)).toEqual(treeOf(folder))
  expect(reads).not.toContain(sha256Of('kept'))
  expect(readFileSync(join(work, 'edited'), 'utf8')).toBe('EDITED')
  expect(readdirSync(outside)).toEqual([])
})

test('later inputs are not written through the links of a folder', async () => {
  const [work, outside] = [folderWith({}), folderWith({})]
  symlinkSync(outside, join(work, 'data'))
  const staging = new Staging(work)
  staging.reportFolder(0)
  writeFileSync(await staging.preparePath('data/deep/file'), '')
  expect(readdirSync(outside)).toEqual([])
})
