import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { expandInputs, selectFiles, type Selection } from '../../../../../aem/data/folders/scan/index.ts'
import { folderWith } from '../fixture.ts'

const empty = (names: string): Record<string, string> => Object.fromEntries(names.split(' ').map((name) => [name, '']))

function select(root: string, ...names: string[]): Promise<Selection> {
  return selectFiles(expandInputs(names.map((name) => ({ name, file: join(root, name) }))))
}

async function sent(root: string, ...names: string[]): Promise<string> {
  const { entries } = await select(root, ...names)
  return entries
    .flatMap(({ type, path }) => (type === 'file' && !path.endsWith('ignore') ? path : []))
    .sort()
    .join(' ')
}

test('applies nested .gitignore files with anchors and negation', async () => {
  const root = folderWith({
    ...empty('.git/HEAD a.log B.LOG top build/o [x]/top [x]/keep.log [x]/one [x]/d/one [x]/d/any any ...'),
    '.gitignore': '# note\n!*/\n*.log\n/top\nbuild/\n',
    '[x]/.gitignore': '!keep.log\n/one\nany\n',
  })
  expect(await sent(root, '.')).toBe('... B.LOG [x]/d/one [x]/keep.log [x]/top any')
  expect((await select(root, '.')).ignored).toEqual(['.git/', '[x]/d/any', '[x]/one', 'a.log', 'build/', 'top'])
})

test('inherits rules up to the root of the repository, unless they exclude the folder itself', async () => {
  const root = folderWith({
    ...empty('repo/sub/a repo/sub/b repo/sub/c repo/sub/d repo/tmp/e'),
    '.gitignore': 'a',
    'repo/.gitignore': '/sub/b\ntmp',
    'repo/.git/info/exclude': 'c',
  })
  expect(await sent(join(root, 'repo/sub'), '.')).toBe('a d')
  expect(await sent(join(root, 'repo/tmp'), '.')).toBe('e')
})

test('.roostignore excludes more, and includes again even below an ignored directory', async () => {
  const root = folderWith({
    ...empty('.git/HEAD data/a models/x/best models/x/old models/y notes'),
    '.gitignore': 'data/\nmodels/',
    '.roostignore': 'notes\n!data/\n!models/x/best\n!.git',
  })
  expect(await sent(root, '.')).toBe('.git/HEAD data/a models/x/best')
})

test.each(['utf8', 'utf16le'] as const)('reads ignore files in %s with a BOM and CRLF', async (encoding) => {
  const root = folderWith({ ...empty('a b c'), '.roostignore': Buffer.from('\uFEFFa\r\nb \r\n', encoding) })
  expect(await sent(root, '.')).toBe('c')
})

test('sends named inputs even if Git ignores them', async () => {
  const root = folderWith({ ...empty('data/a b.log c.log'), '.gitignore': '*.log\ndata', 'data/.gitignore': '*' })
  expect(await sent(root, 'data', '.', 'b.*')).toBe('b.log data/a')
})

test('expands patterns, but takes an existing name literally', async () => {
  const root = join(folderWith(empty('[p]/a1 [p]/a[1] [p]/d/x.csv [p]/d/e/y.csv')), '[p]')
  expect(await sent(root, 'a[1]', '**/*.csv')).toBe('a[1] d/e/y.csv d/x.csv')
  expect(() => select(root, '*.txt')).toThrow('no file matches')
})

test('refuses two inputs with the same name', async () => {
  const root = folderWith(empty('a/x b/x'))
  await expect(selectFiles(expandInputs([{ name: 'x', file: join(root, '*/x') }]))).rejects.toThrow(
    'two inputs are named x',
  )
})

test('follows a link only if it is named, and makes absolute links into the folder relative', async () => {
  const root = folderWith(empty('a'))
  symlinkSync(folderWith(empty('b')), join(root, 'out'))
  symlinkSync(join(root, 'a'), join(root, 'in'))
  expect(await select(root, '.')).toMatchObject({
    entries: [{ path: 'a' }, { target: 'a' }, { type: 'link' }],
    outwardLinks: ['out'],
  })
  expect(await sent(root, '.', 'out')).toBe('a out/b')
})

test("never sends roost's own directories", async () => {
  const root = folderWith({
    ...empty('d/node.key d/vo/ u/user.key u/certificates/ tls/node.key'),
    '.roostignore': '!*',
  })
  expect(await sent(root, '.')).toBe('tls/node.key')
  expect((await select(root, '.')).withheld).toEqual(['d/', 'u/'])
  await expect(select(root, 'u/*')).rejects.toThrow("roost's own keys")
})
