import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { PROTOCOL_VERSION } from '../overlay/index.ts'
import manifest from '../package.json' with { type: 'json' }
import { findCommit } from '../scripts/build/commit.ts'

const ROOT = join(import.meta.dirname, '..')
const read = (path: string): string => readFileSync(join(ROOT, path), 'utf8')

test.each([
  ['package-lock.json', /^ {2}"version": "(.*)"/m],
  ['package-lock.json', /^ {6}"version": "(.*)"/m],
  ['clients/python/pyproject.toml', /^version = "(.*)"/m],
  ['clients/cpp/CMakeLists.txt', /^project\(roost VERSION (\S+)/m],
  ['clients/java/src/main/java/roost/Session.java', / VERSION = "(.*)"/],
  ['CHANGELOG.md', /^## (\S+)/m],
])('%s has the version of package.json', (path, pattern) => {
  expect(pattern.exec(read(path))?.[1]).toBe(manifest.version)
})

test('every release in the manual has a recorded grid', () => {
  const rows = read('docs/reference/versions.md').matchAll(/^\| (\d+\.\d+)[.0]* \| [0-9a-f]{7,} \|/gm)
  const releases = [...rows].map(([, release]) => release)
  expect(releases).toContain('0.4')
  expect(releases.filter((release) => !existsSync(join(ROOT, `test/compat/data/${release}.tar.xz`)))).toEqual([])
})

test('package.json has the protocol version, for rollouts to check', () => {
  expect(manifest.protocolVersion).toBe(PROTOCOL_VERSION)
})

test('a build finds the commit of a checkout and of its archive, but not of a repository around a copy', () => {
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'roost-commit-'))
  const cwd = scratch.path
  const sh = (script: string): string => execFileSync('sh', ['-ec', script], { cwd, encoding: 'utf8' }).trim()
  for (const name of ['.gitattributes', '.archived-commit']) cpSync(join(ROOT, name), join(cwd, name))
  sh('git init -q')
  expect(findCommit(cwd)).toBeUndefined()
  const commit = sh(`echo '$Format:%H$' >.archived-commit; git add -A
    git -c user.name=test -c user.email= -c commit.gpgsign=false commit -qm test
    git archive --prefix=archive/ HEAD | tar -x
    mkdir copy; cp .archived-commit copy
    git rev-parse --short=8 HEAD`)
  expect(['.', 'archive', 'copy'].map((path) => findCommit(join(cwd, path)))).toEqual([commit, commit, undefined])
  sh('echo >>.gitattributes')
  expect(findCommit(cwd)).toBe(`${commit}-dirty`)
})
