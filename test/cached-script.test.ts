import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { temporaryDirectory } from './aem/execution/fixture.ts'

let dir: string
beforeEach(() => void (dir = temporaryDirectory()))

/** Under one name V8 tells texts apart by their length alone: so which of two is printed says whether the cache was taken. */
function run(text: string, { use = 'run', status = 0 } = {}): string {
  const script = join(dir, 'words.script')
  writeFileSync(script, `(function () { return '${text}' })`)
  const program = `import { runCached } from ${JSON.stringify(join(import.meta.dirname, '../scripts/build/cached-script.ts'))}
    process.stdout.write(runCached(${JSON.stringify(script)}, ${JSON.stringify(use)})())
    process.exit(${status})`
  const env = { NODE_COMPILE_CACHE: join(dir, 'cache') }
  return spawnSync(process.execPath, ['--input-type=module', '-e', program], { env, encoding: 'utf8' }).stdout
}

function cachePath(): string {
  const names = readdirSync(join(dir, 'cache'), { recursive: true, encoding: 'utf8' })
  return join(
    dir,
    'cache',
    names.find((name) => name.endsWith('.script.run'))!,
  )
}

test('what a run that went well has compiled serves the next of the same use', () => {
  expect([run('one', { status: 1 }), run('two'), run('six'), run('ten', { use: '../ps' })]).toEqual([
    'one',
    'two',
    'two',
    'ten',
  ])
})

test('a cache that is cut short is made anew, and one that is old is added to', () => {
  run('one')
  writeFileSync(cachePath(), readFileSync(cachePath()).subarray(0, -8))
  expect([run('two'), run('six')]).toEqual(['two', 'two'])
  utimesSync(cachePath(), 1, 1)
  expect(run('ten')).toBe('two')
  expect(statSync(cachePath()).mtimeMs).toBeGreaterThan(1_000)
})

test("compiled code is kept in a directory of the user's own, and not where another has made that", () => {
  const own = join(dir, `roost-code-${process.getuid!()}`)
  const help = (): number | null =>
    spawnSync(process.execPath, [join(import.meta.dirname, '../roost.ts'), '--help'], { env: { TMPDIR: dir } }).status
  mkdirSync(join(dir, 'theirs'))
  symlinkSync('theirs', own)
  expect([help(), readdirSync(own)]).toEqual([0, []])
  rmSync(own)
  expect([help(), readdirSync(own).length, statSync(own).mode & 0o777]).toEqual([0, 1, 0o700])
})
