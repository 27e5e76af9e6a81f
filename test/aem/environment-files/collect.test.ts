import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { archiveOf, collectEnvironmentFiles } from '../../../aem/environment-files/index.ts'
import { localReferenceOf } from '../../../aem/environment-files/requirement-line.ts'
import { temporaryDirectory } from '../execution/fixture.ts'
import { writeTree } from '../execution/layout.ts'

type Tree = Readonly<Record<string, string>>

/** Returns the names of the files that are sent for the first file of a tree. */
async function sentFrom(tree: Tree): Promise<string[]> {
  const root = writeTree(temporaryDirectory(), tree)
  const { files } = await collectEnvironmentFiles(join(root, Object.keys(tree)[0]!))
  return [...files.keys()].map((file) => relative(root, file)).toSorted()
}

async function archive(requirements: string | Buffer, tree: Tree = {}): Promise<Buffer> {
  const file = join(writeTree(temporaryDirectory(), tree), 'requirements.txt')
  writeFileSync(file, requirements)
  return buffer(archiveOf(await collectEnvironmentFiles(file)))
}

test.each([
  ['-rbase.txt', 'base.txt', '-r ./x'],
  ['--constraint=a/b.txt', 'a/b.txt', '-c ./x'],
  ['--find-links file:///srv/my%20wheels', '/srv/my wheels', '-f ./x'],
  ['-e .[dev]', '.', '-e ./x[dev]'],
  ['a-1-py3-none-any.whl --hash=sha256:00', 'a-1-py3-none-any.whl', './x --hash=sha256:00'],
  ['a[b] @ file:///srv/a.whl; os_name == "posix"', '/srv/a.whl', './x[b] ; os_name == "posix"'],
])('%s names %s', (line, path, rewritten) => {
  const reference = localReferenceOf(line)
  expect([reference?.path, reference?.withPath('./x')]).toEqual([path, rewritten])
})

test.each([
  'numpy>=2',
  '-i https://a.test/simple',
  '-f https://a.test',
  'a @ https://a.test/a.whl',
  '-e git+ssh://git@a.test/a',
  '-r ${BASE}',
  '',
])('%j names no local file', (line) => expect(localReferenceOf(line)).toBeUndefined())

test('follows includes, also in a cycle, and sends only the packages in a links directory', async () => {
  const tree = {
    'app/requirements.txt': '-r \\\n ../base.txt # all',
    'base.txt': '-c app/requirements.txt\n-f w',
    'w/a.whl': '',
    'w/data.csv': '',
  }
  expect(await sentFrom(tree)).toEqual(['app/requirements.txt', 'base.txt', 'w/.keep', 'w/a.whl'])
})

test("sends a Poetry project's path dependencies and theirs, but not its code", async () => {
  const dependingOn = (name: string): string => `[tool.poetry.dependencies]\n${name} = { path = "../${name}" }`
  const tree = {
    'a/pyproject.toml': dependingOn('b'),
    'a/a.py': '',
    'b/pyproject.toml': dependingOn('c'),
    'c/setup.py': '',
  }
  expect(await sentFrom(tree)).toEqual([
    'a/.roost-build-settings',
    'a/.roost-requirements.txt',
    'a/pyproject.toml',
    'b/pyproject.toml',
    'c/setup.py',
  ])
})

test("sends a project's lock file and local dependencies, but not its code", async () => {
  const project = '[project]\nname = "a"\n[tool.uv.sources]\nb = [{ path = "b" }]'
  const tree = {
    'pyproject.toml': project,
    'uv.lock': '',
    '.python-version': '3',
    'a.py': '',
    'b/setup.py': '',
    'b/__pycache__/x': '',
  }
  expect(await sentFrom(tree)).toEqual(['.python-version', 'b/setup.py', 'pyproject.toml', 'uv.lock'])
})

test('follows the pip section of a conda file', async () => {
  const tree = { 'environment.yml': 'dependencies:\n- pip:\n  - -r more.txt', 'more.txt': './a.whl', 'a.whl': '' }
  expect(await sentFrom(tree)).toEqual(['a.whl', 'environment.yml', 'more.txt'])
})

test.each([
  [{ 'requirements.txt': 'a \\\n >1\n-r bsae.txt' }, 'requirements.txt:3: bsae.txt does not exist'],
  [{ 'pyproject.toml': '\n[project' }, 'pyproject.toml:2:'],
  [{ 'environment.yml': 'dependecies: [a]' }, 'needs a list of `dependencies`'],
  [{ Pipfile: '' }, 'expected requirements.txt, pyproject.toml or environment.yml'],
])('explains the mistake in %j', (tree, message) => expect(sentFrom(tree)).rejects.toThrow(message))

test('the archive does not depend on the directory, encoding, line ends or comments', async () => {
  for (const saved of ['\uFEFFa\r\nb # why\r\n\r\n', Buffer.from('\uFEFFa\r\nb', 'utf16le')])
    expect(await archive(saved)).toEqual(await archive('a\nb\n'))
})

test('tar reads the archive, including long names', async () => {
  const input = await archive('-f .', { [`${'w'.repeat(120)}.whl`]: 'wheel' })
  expect(String(execFileSync('tar', ['-xOf', '-', `files/${'w'.repeat(120)}.whl`], { input }))).toBe('wheel')
})
