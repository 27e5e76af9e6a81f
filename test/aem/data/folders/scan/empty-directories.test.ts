import { join } from 'node:path'
import { expect, test } from 'vitest'
import { selectFiles, settleDirectories } from '../../../../../aem/data/folders/scan/index.ts'
import { folderWith } from '../fixture.ts'

/** Returns the directories that a job gets, and those that are reported. Files called `result` are from earlier jobs. */
async function settle(
  rules: string,
  names: string,
  { inputs = [] as string[], fresh = true, isCreated = true } = {},
): Promise<string[]> {
  const folder = folderWith({ ...Object.fromEntries(names.split(' ').map((name) => [name, ''])), '.gitignore': rules })
  const isResult = (path: string): boolean => path.endsWith('result')
  const earlier = {
    includes: (path: string) => !fresh && (isResult(path) || path === 'out'),
    isUntouched: () => false,
    isSetAside: () => false,
    laterTimesOf: () => [],
  }
  const all = ['.', ...inputs].map((name) => ({ name, file: join(folder, name) }))
  const project = { folder, named: new Set(inputs), reserved: ['mounted'], isResult, isCreated: () => isCreated }
  const { entries, dataDirectories } = settleDirectories(await selectFiles(all, { earlier }), project)
  const present = entries.flatMap(({ type, path }) => (type === 'directory' ? path : []))
  return [present.sort().join(' '), dataDirectories.join(' ')]
}

test.each([
  ['data/', 'data/a.csv data/empty/', '', 'data/'],
  ['data/*', 'data/deep/er/a.csv', '', 'data/'],
  ['*.csv', 'data/raw/a.csv src/main.py src/b.csv', 'src', 'data/'],
  ['data/*\n!data/.gitkeep', 'data/.gitkeep data/a.csv', '', 'data/'],
  ['data/*\n!README.md', 'data/README.md data/a.csv docs/README.md', 'docs', 'data/'],
  ['raw/', 'data/raw/a.csv data/load.py', 'data', 'data/raw/'],
  ['out/*\n!out/.gitkeep', 'out/.gitkeep out/.DS_Store', 'out', ''],
  ['out/', 'out/plots/result out/checkpoint-5/result', 'out out/plots', ''],
  ['*', '.git/HEAD env/pyvenv.cfg __pycache__/a mounted/a logs/', 'logs', ''],
  ['', '.aws/credentials', '', ''],
])('under %j, of %s the job gets "%s", and lacks the data in "%s"', async (rules, names, present, reported) => {
  expect(await settle(rules, names)).toEqual([present, reported])
})

test('a directory stays if an input names it or a file in it', async () => {
  const names = 'data/raw/a.csv data/made/.gitkeep out/.gitkeep out/b.csv'
  expect(await settle('*.csv', names, { inputs: ['data/raw', 'out/.gitkeep'] })).toEqual([
    'data data/made data/raw out',
    '',
  ])
})

test("a directory that an earlier job also created does not hide the user's files", async () => {
  expect(await settle('out/', 'out/mine', { fresh: false })).toEqual(['', 'out/'])
  expect(await settle('out/', 'out/mine out/result', { fresh: false })).toEqual(['out', 'out/'])
  const usersOwn = { fresh: false, isCreated: false }
  await expect(settle('out/', 'out/mine out/result', usersOwn)).rejects.toThrow('both your own files and results')
  expect(await settle('out/', 'out/mine out/result', { ...usersOwn, inputs: ['out'] })).toEqual(['out', ''])
  expect(await settle('out/', 'out/result', usersOwn)).toEqual(['out', ''])
  expect(await settle('out/', 'out/result', { fresh: false })).toEqual(['out', ''])
})
