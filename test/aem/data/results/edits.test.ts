import { mkdirSync, mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Journal, touchEdits } from '../../../../aem/data/results/index.ts'
import { identityOf } from '../../../../aem/data/results/journal-file.ts'

const READ_MS = Date.now() - 600_000

/** Makes a folder whose job was read at second 0 and wrote `out` at second 60. Each file has its second. */
function project(seconds: Record<string, number>) {
  const root = mkdtempSync(join(tmpdir(), 'roost-edits-'))
  onTestFinished(() => rmSync(root, { recursive: true }))
  const [state, folder] = [join(root, 'state'), join(root, 'folder')]
  mkdirSync(folder)
  for (const [name, second] of Object.entries({ ...seconds, out: 60 })) {
    writeFileSync(join(folder, name), name)
    utimesSync(join(folder, name), new Date(READ_MS), new Date(READ_MS + 1_000 * second))
  }
  const timeOf = (name: string) => statSync(join(folder, name)).mtimeMs
  const journal = new Journal(state, folder)
  journal.add({ name: 'out', job: 'job', digest: 'digest', identity: identityOf(statSync(join(folder, 'out'))) })
  journal.add({ name: '/job', job: 'job', readAtMs: READ_MS, lastWriteMs: timeOf('out') })
  journal.save()
  return { timeOf, touch: () => touchEdits(new Journal(state, folder)) }
}

test('files that were edited while a job ran become newer than its results, in their order, once', async () => {
  const { timeOf, touch } = project({ Makefile: -5, source: 20, object: 10, later: 70 })
  const before = ['Makefile', 'out', 'later'].map(timeOf)
  expect(await touch()).toEqual(['object', 'source'])
  expect(timeOf('object')).toBeGreaterThan(timeOf('out'))
  expect(timeOf('source')).toBeGreaterThan(timeOf('object'))
  expect(['Makefile', 'out', 'later'].map(timeOf)).toEqual(before)
  expect(await touch()).toEqual([])
})

test('a project without a build file is left alone', async () => {
  expect(await project({ 'train.py': 20 }).touch()).toEqual([])
})
