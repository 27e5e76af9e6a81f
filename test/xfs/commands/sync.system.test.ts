import { spawnSync } from 'node:child_process'
import * as fs from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { sync, type FilterOption, type SyncOptions } from '../../../xfs/commands/sync.ts'
import { makeVolume } from '../../../xfs/commands/volumes.ts'
import { compileFilter } from '../../../xfs/copy/index.ts'
import { LiveGrid } from '../../support/live-grid.ts'
import { SEED, sweep } from '../../support/seed.ts'
import { describeTree, hasPrograms, shell } from '../local-trees.ts'

/** Runs `roost fs sync` and the real rsync on the same trees, and compares the results. */

let grid: LiveGrid
let casesCount = 0

function run(source: string, target: string, options: SyncOptions = {}): Promise<any> {
  return grid.command(1, (context) =>
    sync({ ...context, output: { ...context.output, record: () => {} } }, source, target, {
      ...options,
      archive: true,
    }),
  )
}

const succeeds = (running: Promise<unknown>): Promise<boolean> =>
  running.then(
    () => true,
    (error) => (error.code === undefined || error.code === 'INTERNAL' ? Promise.reject(error) : false),
  )

/** Has `make` fill `from` and `to`, and expects both directions of sync to leave `to` as rsync does. */
async function compare(
  make: (home: string) => unknown,
  [source, target]: readonly [string, string],
  options: SyncOptions,
): Promise<void> {
  const [home, volume] = [join(grid.dir, `case-${++casesCount}`), `v:/${casesCount}`]
  for (const side of ['from', 'to']) fs.mkdirSync(join(home, side), { recursive: true })
  make(home)
  await run(`${home}/`, volume)
  shell(home, 'cp -a to expected')
  const flags = (['delete', 'force', 'checksum'] as const).filter((flag) => options[flag]).map((flag) => `--${flag}`)
  const filters = (options.filters ?? []).map(([name, value]) => `--${name}=${value}`)
  const { status } = spawnSync('rsync', ['-aH', ...flags, ...filters, `from/${source}`, `expected/${target}`], {
    cwd: home,
  })
  const [before, expected] = [describeTree(`${home}/to`), describeTree(`${home}/expected`)]

  const down = [`${volume}/from/${source}`, `${home}/to/${target}`] as const
  await succeeds(run(...down, { ...options, dryRun: true }))
  expect(describeTree(`${home}/to`)).toEqual(before)
  expect(await succeeds(run(...down, options))).toBe(status === 0)
  expect(describeTree(`${home}/to`)).toEqual(expected)

  const up = [`${home}/from/${source}`, `${volume}/to/${target}`] as const
  expect(await succeeds(run(...up, options))).toBe(status === 0)
  await run(`${volume}/to/`, `${home}/back`)
  expect(describeTree(`${home}/back`)).toEqual(expected)
  if (status === 0)
    for (const [from, to] of [up, down])
      expect(await run(from, to, options)).toMatchObject({ createdCount: 0, updatedCount: 0, deletedCount: 0 })
}

const AGE = 'find . -exec touch -h -d 2001-01-01 {} +'

type Node = { readonly time: number; readonly mode: number } & (
  | { text: string }
  | { target: string }
  | { children: Record<string, Node> }
)

function treeOf(depth: number): fc.Arbitrary<Node> {
  const time = fc.constantFrom(1e9, 1.1e9)
  const child = fc.oneof(
    {
      weight: 3,
      arbitrary: fc.record({ time, mode: fc.constantFrom(0o644, 0o400), text: fc.constantFrom('', 'x', 'y') }),
    },
    { weight: 1, arbitrary: fc.record({ time, mode: fc.constant(0), target: fc.constantFrom('a', '../b') }) },
    ...(depth > 0 ? [{ weight: 4, arbitrary: treeOf(depth - 1) }] : []),
  )
  const children = fc.dictionary(fc.constantFrom('a', 'b', 'a.o'), child, { minKeys: depth, maxKeys: 3 })
  return fc.record({ time, mode: fc.constantFrom(0o755, 0o700), children })
}

function plant(path: string, node: Node): void {
  if ('target' in node) fs.symlinkSync(node.target, path)
  else if ('text' in node) fs.writeFileSync(path, node.text, { mode: node.mode })
  else {
    fs.mkdirSync(path, node.mode)
    for (const [name, child] of Object.entries(node.children)) plant(join(path, name), child)
  }
  fs.lutimesSync(path, node.time, node.time)
}

describe.skipIf(!hasPrograms('rsync', 'setpriv') || process.getuid?.() !== 0)('sync does what rsync does', () => {
  beforeAll(async () => {
    grid = await LiveGrid.start(1, () => {})
    await grid.waitForStores()
    await grid.command(1, (context) => makeVolume(context, 'v', {}))
  })
  afterAll(() => grid.end())

  test.each([
    ...['d', 'd/', 'f'].flatMap((source) => ['old', 'new', 'new/', 'file', 'link'].map((target) => [source, target])),
    ['d/.', 'old/'],
    ['l', 'old'],
    ['l/', 'old'],
    ['d', 'new/deeper'],
    ['missing/', 'old'],
  ] as [string, string][])('from %s to %s', (source, target) => {
    const script = `mkdir from/d to/old; echo 1 >from/d/a; : >from/f; ln -s d from/l; : >to/old/extra; echo 2 >to/file; ln -s old to/link; ${AGE}; touch to`
    return compare((home) => shell(home, script), [source, target], { delete: true })
  })

  test(`with random trees, type changes, filters and --delete (seed ${SEED})`, { timeout: 600_000 }, async () => {
    const pattern = fc.constantFrom('*.o', 'a', 'b/', '/a', '/d/b', 'a/b', 'a/**', '*/', 'b/***', '/*/a')
    const filters = fc.array<FilterOption>(fc.tuple(fc.constantFrom('exclude', 'exclude', 'include'), pattern), {
      maxLength: 2,
    })
    const flags = fc.constantFrom<SyncOptions>({}, { delete: true }, { delete: true, checksum: true }, { force: true })
    const paths = fc.constantFrom<[string, string]>(['d', ''], ['d/', 'd'])
    await fc.assert(
      fc.asyncProperty(treeOf(2), treeOf(2), paths, flags, filters, (from, to, given, options, rules) =>
        compare((home) => [plant(`${home}/from/d`, from), plant(`${home}/to/d`, to)], given, {
          ...options,
          filters: rules,
        }),
      ),
      { seed: SEED, numRuns: sweep(15, 150), endOnFailure: true },
    )
  })

  test('when hard links are added, split and changed', () => {
    const from = 'echo 1 >a; ln a b; ln a c; echo 2 >d; echo 33 >e; echo 44 >f; ln f g'
    const to = 'echo 1 >a; echo 1 >b; echo 2 >d; ln d e; echo 4 >f; ln f g; ln f extra'
    return compare((home) => shell(home, `(cd from; ${from}); (cd to; ${to}); ${AGE}`), ['', ''], {})
  })

  test('with each kind of pattern', () => {
    const home = fs.mkdtempSync(join(grid.dir, 'patterns-'))
    shell(home, String.raw`mkdir -p a/b/a b/c .git; touch {.,a,a/b,b/c}/{x.o,ab,é,'[x]','a*','b\c',A1,-,']'} b/a`)
    const paths = Object.keys(describeTree(home)).slice(1)
    for (const pattern of String.raw`a a/ /a b/a /b/a/ *.o /*.o */x.o /*/x.o **/x.o /**/x.o a/** a/**/ab a** **b a/*** /b/*** b/*
      * */ .* ? ?? a?b [x] \[x] a\* b\c b\\* [!a]* [^a-b] []] [a-] [[:upper:]][[:digit:]] a[/]b ./a / é **/ b/**/`.split(
      /\s+/,
    )) {
      const { stdout } = spawnSync('rsync', ['-rn8', '--out-format=%n', `--exclude=${pattern}`, './', '../none'], {
        cwd: home,
        encoding: 'utf8',
      })
      const listed = new Set(stdout.split('\n').map((line) => line.replace(/\/$/, '')))
      const isExcluded = compileFilter([{ pattern, isExcluded: true }])
      const excluded = paths.filter((path) => isExcluded(path, fs.statSync(join(home, path)).isDirectory()))
      const kept = paths.filter((path) => !excluded.some((above) => `${path}/`.startsWith(`${above}/`)))
      expect.soft(kept, pattern).toEqual(paths.filter((path) => listed.has(path)))
    }
  })

  test.each([
    ['directory', 'a', true],
    ['file', 'a/f', false],
  ])('with --delete after an unreadable %s', async (name, unreadable, keepsExtra) => {
    const home = fs.mkdtempSync(join(grid.dir, 'errors-'))
    shell(
      home,
      `mkdir -p {from,to}/{a,z}; echo new | tee from/a/f from/z/f; touch to/a/f to/z/extra; chmod 0 from/${unreadable}`,
    )
    await run(`${home}/to/`, `v:/${name}`)
    shell(home, 'cp -a to back; chmod 555 back/z')
    // Without its capabilities, root is subject to file modes.
    const unprivileged = (...words: string[]) =>
      spawnSync('setpriv', ['--bounding-set=-all', ...words], { cwd: home, encoding: 'utf8' })
    const roost = [
      join(import.meta.dirname, '../../../roost'),
      '--config',
      join(grid.dir, 'config.yaml'),
      '--data',
      join(grid.dir, '1'),
    ]
    expect(unprivileged('rsync', '-a', '--delete', 'from/', 'to').status).toBe(23)
    expect(unprivileged(...roost, 'fs', 'sync', '--delete', 'from/', `v:/${name}`)).toMatchObject({
      status: 1,
      stderr: expect.stringContaining(`cannot read from/${unreadable}`),
    })
    expect(unprivileged(...roost, 'fs', 'sync', '--delete', `v:/${name}/`, 'back').status).toBe(0)
    expect(describeTree(`${home}/back`)).toEqual(describeTree(`${home}/to`))
    expect(fs.existsSync(`${home}/back/z/extra`)).toBe(keepsExtra)
  })
})
