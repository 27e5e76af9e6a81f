import { execFileSync } from 'node:child_process'
import { chownSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { diskPath } from '../../../../../aem/data/folders/index.ts'
import { ignoredIn, selectFiles } from '../../../../../aem/data/folders/scan/index.ts'
import { folderWith } from '../fixture.ts'

let home: string

beforeEach(() => {
  home = folderWith({ '.gitconfig': '[user]\nname = a\nemail = a@example.org\n[protocol "file"]\nallow = always\n' })
  vi.stubEnv('HOME', home)
  vi.stubEnv('XDG_CONFIG_HOME', undefined)
  vi.stubEnv('GIT_CONFIG_GLOBAL', undefined)
})

afterEach(() => vi.unstubAllEnvs())

const empty = (names: string): Record<string, string> => Object.fromEntries(names.split(' ').map((name) => [name, '']))

function git(cwd: string, ...args: string[]): void {
  execFileSync('git', args, { cwd, stdio: 'pipe' })
}

/** Creates a repository that tracks the given files, whether or not it ignores them. */
function repositoryWith(files: Record<string, string>, root?: string): string {
  const folder = folderWith(files, root)
  git(folder, 'init')
  git(folder, 'add', '--force', '.')
  git(folder, 'commit', '--allow-empty', '-m', 'first')
  return folder
}

async function sent(folder: string): Promise<string> {
  const { entries } = await selectFiles([{ name: '.', file: folder }])
  return entries.flatMap(({ type, path }) => (type === 'file' && !/(^|\/)\./.test(path) ? path : [])).join(' ')
}

test('sends tracked files that Git ignores, unless they are credentials or .roostignore lists them', async () => {
  const root = repositoryWith({ ...empty('a.csv big.csv data/in/b id_rsa'), '.gitignore': '*.csv\ndata/' })
  folderWith({ ...empty('c.csv data/in/d data/e'), '.roostignore': 'big.csv' }, root)
  expect(await sent(root)).toBe('a.csv data/in/b')
  expect(await sent(join(root, 'data'))).toBe('in/b')
  expect(['a.csv', 'c.csv'].map((name) => join(root, name)).map(ignoredIn(root))).toEqual([false, true])
})

test("obeys the user's ignore file, or the one that is configured instead, with or without a repository", async () => {
  folderWith({ '.config/git/ignore': 'a', mine: 'b' }, home)
  const folders = [repositoryWith({}), folderWith({})].map((root) => folderWith(empty('a b'), root))
  expect(await Promise.all(folders.map(sent))).toEqual(['b', 'b'])
  git(home, 'config', '--global', 'core.excludesFile', '~/mine')
  expect(await Promise.all(folders.map(sent))).toEqual(['a', 'a'])
})

test('a linked worktree has the excludes of its repository, and its own tracked files', async () => {
  const main = repositoryWith({})
  folderWith({ '.git/info/exclude': '*.tmp' }, main)
  const linked = join(folderWith({}), 'linked')
  git(main, 'worktree', 'add', linked)
  folderWith(empty('sub/a.tmp sub/b.tmp sub/c'), linked)
  git(linked, 'add', '--force', 'sub/a.tmp')
  expect(await sent(join(linked, 'sub'))).toBe('a.tmp c')
})

test('a submodule is sent under its own rules, even from an ignored directory', async () => {
  const root = repositoryWith({ '.gitignore': 'vendor/\n*.csv' })
  git(root, 'submodule', 'add', '--force', repositoryWith({ 'a.o': '', '.gitignore': '*.o' }), 'vendor/lib')
  folderWith(empty('vendor/lib/b.o vendor/lib/c.csv vendor/other'), root)
  expect(await sent(root)).toBe('vendor/lib/a.o vendor/lib/c.csv')
})

test("a clone in a folder sends what it tracks, and its other files obey the folder's rules too", async () => {
  const root = folderWith({ '.gitignore': '*.csv\nskipped/' })
  for (const name of ['clone', 'skipped']) repositoryWith(empty('a.csv'), join(root, name))
  folderWith({ ...empty('clone/b.csv clone/c clone/d'), 'clone/.git/info/exclude': 'c' }, root)
  expect(await sent(root)).toBe('clone/a.csv clone/d')
})

test('matches names that are not UTF-8, and ignores case if Git does', async () => {
  const root = repositoryWith({ '.gitignore': '*.csv' })
  for (const name of ['\uDCE9.csv', '\uDCE8.csv', 'B.CSV']) writeFileSync(diskPath(join(root, name)), '')
  execFileSync('sh', ['-c', String.raw`git add --force "$(printf '\351.csv')"`], { cwd: root })
  git(root, 'config', 'core.ignoreCase', 'true')
  expect(await sent(root)).toBe('\uDCE9.csv')
})

test("reads another user's repository from within a hook, and runs none of its programs", async () => {
  const root = repositoryWith({ 'a.csv': '', '.gitignore': '*.csv' })
  git(root, 'config', 'core.fsmonitor', `touch ${home}/ran;:`)
  if (process.getuid?.() === 0) for (const path of [root, join(root, '.git')]) chownSync(path, 12_345, 12_345)
  vi.stubEnv('GIT_INDEX_FILE', join(repositoryWith({}), '.git/index'))
  expect(await sent(root)).toBe('a.csv')
  expect(existsSync(join(home, 'ran'))).toBe(false)
})

test('refuses a damaged index, and says so if Git is not installed', async () => {
  const root = folderWith({ '.git/index': 'damaged' }, repositoryWith({ 'a.csv': '', '.gitignore': '*.csv' }))
  await expect(sent(root)).rejects.toThrow('cannot list the files that Git tracks')
  vi.stubEnv('PATH', home)
  expect(await selectFiles([{ name: '.', file: root }])).toMatchObject({
    ignored: ['.git/', 'a.csv'],
    unreadRepositories: [root],
  })
})
