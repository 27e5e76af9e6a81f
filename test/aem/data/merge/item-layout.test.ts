// @module-tag slow
import { appendFileSync, chmodSync, existsSync, rmSync, statSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { beforeEach, expect, test } from 'vitest'
import { itemDirectoriesOf } from '../../../../aem/client/index.ts'
import { isSafeName } from '../../../../aem/data/disk/index.ts'
import { folderWith } from '../folders/fixture.ts'
import { treeOf } from '../results/tree.ts'
import { Project, type Job } from './project.ts'

let project: Project

beforeEach(() => {
  project = new Project()
})

async function sweep(...results: Record<string, string>[]): Promise<Job> {
  const job = await project.submit({ elementsCount: results.length })
  for (const [at, files] of results.entries()) folderWith(files, job.sandboxes[at])
  return job
}

test('every result arrives, and a later job starts from the tree that a fetch gives', async () => {
  const files = fc.dictionary(
    fc.constantFrom('a', 'b', 'own', 'd/a', 'd/b', 'd/e/a', 'src/a'),
    fc.constantFrom('1', '2'),
  )
  const property = fc.asyncProperty(
    fc.array(files, { minLength: 2, maxLength: 3 }),
    fc.boolean(),
    async (results, isAsked) => {
      project = new Project()
      project.labels = isAsked ? { 'roost/results': 'by-item' } : {}
      folderWith({ own: 'start', 'src/main': 'start' }, project.folder)
      const job = await sweep(...results)
      const next = await project.submit({ after: [job] })
      expect(await project.fetch(job)).toBeUndefined()
      const tree = treeOf(project.folder)
      expect(treeOf(next.sandbox)).toEqual(tree)
      for (const [at, written] of results.entries())
        for (const [name, text] of Object.entries(written))
          expect(tree[`by-item/${at + 1}/${name}`] ?? (isAsked || tree[name])).toBe(text)
      expect([await project.fetch(job), treeOf(project.folder)]).toEqual([undefined, tree])
    },
  )
  await fc.assert(property, { numRuns: 25 })
})

test('a second sweep updates the directories, but not a file that the user has edited', async () => {
  folderWith({ main: '' }, project.folder)
  await project.fetch(await sweep({ plot: 'a' }, { plot: 'b' }))
  expect(project.notes.splice(0)).toEqual(['several elements wrote plot; each version is in by-item/ITEM/'])
  expect(await project.fetch(await sweep({ plot: 'c' }, { plot: 'd' }))).toBeUndefined()
  expect([treeOf(project.folder), project.notes]).toEqual([
    { main: '', 'by-item/1/plot': 'c', 'by-item/2/plot': 'd' },
    [],
  ])
  const third = await sweep({ plot: 'e' }, { plot: 'f' })
  folderWith({ 'by-item/1/plot': 'mine' }, project.folder)
  expect(await project.fetch(third)).toBe('kept both versions of 1 file')
  expect(treeOf(project.folder)).toMatchObject({ 'by-item/1/plot': 'mine', 'by-item/2/plot': 'f' })
})

test('a file that was fetched before another element wrote it moves to its directory', async () => {
  folderWith({ main: '' }, project.folder)
  const job = await sweep({ plot: 'a' }, {})
  job.hasEnded = false
  await project.fetch(job)
  expect(treeOf(project.folder)).toEqual({ main: '', plot: 'a' })
  folderWith({ plot: 'b' }, job.sandboxes[1])
  job.hasEnded = true
  expect(await project.fetch(job)).toBeUndefined()
  expect(treeOf(project.folder)).toEqual({ main: '', 'by-item/1/plot': 'a', 'by-item/2/plot': 'b' })
})

test('additions to a common file fail the command', async () => {
  folderWith({ table: 'header\n' }, project.folder)
  const job = await sweep({}, {})
  for (const [at, sandbox] of job.sandboxes.entries()) appendFileSync(join(sandbox, 'table'), `${at}\n`)
  expect(await project.fetch(job)).toContain('several elements added to table')
  expect(treeOf(project.folder)).toEqual({
    table: 'header\n',
    'by-item/1/table': 'header\n0\n',
    'by-item/2/table': 'header\n1\n',
  })
})

test('results from a private directory stay private', async () => {
  chmodSync(join(folderWith({ 'secret/input': '' }, project.folder), 'secret'), 0o700)
  await project.fetch(await sweep({ 'secret/out': 'a' }, { 'secret/out': 'b' }))
  expect(statSync(join(project.folder, 'by-item/2/secret')).mode & 0o777).toBe(0o700)
})

test('an element with a directory for everything deletes nothing in the folder', async () => {
  project.labels = { 'roost/results': 'out' }
  folderWith({ input: 'data' }, project.folder)
  const job = await sweep({ packed: 'data' }, {})
  rmSync(join(job.sandbox, 'input'))
  expect(await project.fetch(job)).toBeUndefined()
  expect([existsSync(join(project.folder, 'input')), project.notes]).toEqual([
    true,
    [expect.stringMatching(/^kept input/)],
  ])
})

test.each([
  { items: ['data/a.csv', 'data/b.tar.gz'], each: { files: [] }, names: ['a', 'b.tar'] },
  { items: ['x/a.csv', 'y/a.csv'], each: { files: [] }, names: ['x_a.csv', 'y_a.csv'] },
  { items: ['0.1', '0.5', '..', 'A', 'a', 'é $(x)'], each: {}, names: ['0.1', '0.5', '_.', 'A~4', 'a~5', 'é_x_'] },
])('names directories after $items', ({ items, each, names }) => {
  expect(itemDirectoriesOf(items, each)).toEqual(names)
})

test('any items get distinct names of one component', () => {
  const property = fc.property(
    fc.array(fc.string({ unit: 'binary', maxLength: 80 })),
    fc.boolean(),
    (items, isFiles) => {
      const names = itemDirectoriesOf([...items, ...items.slice(0, 1)], isFiles ? { files: [] } : {})
      expect(new Set(names).size).toBe(names.length)
      expect(names.filter((name) => !isSafeName(name) || name.includes('/'))).toEqual([])
    },
  )
  fc.assert(property)
})
