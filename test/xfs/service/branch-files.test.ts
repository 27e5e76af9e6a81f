import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { frameOf } from '../../../xfs/mount/journal/index.ts'
import type { BranchRecord, StoredBranch } from '../../../xfs/protocol/index.ts'
import { BranchFiles } from '../../../xfs/service/branch-files.ts'

const volume = 'home-000000000000'
const recordOf = (path: string): BranchRecord => ({
  command: {
    type: 'make-directory',
    by: '12D3KooW4RKpdM7UAbiaMJsGEofy5FExZ7F9fjy7wzYLKS2yNtxJ',
    atMs: 1,
    place: { path },
    mode: 0o755,
  },
})
const BRANCH: StoredBranch = {
  header: { volume, sinceMs: 1, groupMs: 2, firstInode: 3, firstSerial: 4 },
  base: [{ table: 0, rows: ['base'] }],
  records: [recordOf('/first'), recordOf('/second'), recordOf('/third')],
}

/** Stores `BRANCH`, changes the bytes of its journal, and opens it again. */
async function reopen(change: (bytes: Buffer) => Buffer) {
  const directory = mkdtempSync(join(tmpdir(), 'roost-branch-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const [dataDir, path] = [join(directory, 'xfs'), join(directory, 'xfs/offline', volume, 'journal')]
  mkdirSync(dataDir)
  const first = new BranchFiles(dataDir)
  await first.create({ ...BRANCH, records: BRANCH.records.slice(0, 1) })
  await first.append(volume, BRANCH.records.slice(1))
  const bytes = change(readFileSync(path))
  writeFileSync(path, bytes)
  const files = new BranchFiles(dataDir)
  return { files, bytes, load: () => new BranchFiles(dataDir).load(), ...(await files.load()) }
}

const flip = (text: string) => (bytes: Buffer) => bytes.fill('?', bytes.indexOf(text), bytes.indexOf(text) + 1)

test('returns a branch until it is removed', async () => {
  const { files, branches, load } = await reopen((bytes) => bytes)
  expect(branches).toEqual([BRANCH])
  await files.remove(volume)
  expect((await load()).branches).toEqual([])
})

test('drops a torn tail, and continues before it', async () => {
  const { files, load } = await reopen((bytes) => bytes.subarray(0, -3))
  await files.append(volume, [recordOf('/x')])
  expect((await load()).branches[0]?.records).toEqual(['/first', '/second', '/x'].map(recordOf))
  expect(files.listDamaged()).toEqual([])
})

test('keeps and reports a journal with a damaged record, until the copy is deleted', async () => {
  const { files, branches, bytes } = await reopen(flip('/second'))
  expect(branches[0]?.records).toEqual([recordOf('/first')])
  const [damaged] = files.listDamaged()
  expect(readFileSync(damaged!.path)).toEqual(bytes)
  rmSync(damaged!.path)
  expect(files.listDamaged()).toEqual([])
})

test.for([
  ['damaged', flip('base')],
  ['newer', () => frameOf({ version: 2 })],
] as const)('never replaces a %s base', async ([word, change]) => {
  const { files, branches, bytes } = await reopen(change)
  expect(branches).toEqual([])
  await expect(files.create(BRANCH)).rejects.toMatchObject({ code: 'EROFS' })
  const [damaged] = files.listDamaged()
  expect(damaged?.reason).toContain(word)
  expect(readFileSync(damaged!.path)).toEqual(bytes)
})
