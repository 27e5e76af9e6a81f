import { execFileSync } from 'node:child_process'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Machine } from '../../support/machine.ts'

/** Uploads many files, and more data than fits, through the CLI and one real daemon with a store of 40 MiB. */

const machine = new Machine()
const sh = (script: string): string => execFileSync('sh', ['-ec', script], { cwd: machine.home, encoding: 'utf8' })
const fs = (...args: string[]) => machine.json('fs', ...args)

beforeAll(async () => {
  machine.configure('plugins:\n  xfs: { store: 40MiB }\n')
  await machine.up()
  sh('mkdir big; for name in a b c d e; do head -c 12M /dev/urandom >big/$name; done')
})
afterAll(() => machine.end())

test.each([
  ['plain', []],
  ['secret', ['--encrypted']],
])('small files come back as they were from a %s volume, also after they change', async (volume, flags) => {
  sh(`mkdir -p ${volume}/d; cd ${volume}; head -c 600000 /dev/urandom | split -a3 -b1000 - d/
    : >empty; cp d/aaa twin; head -c 100 /dev/zero >zeros; chmod 400 d/aab; chmod 2755 d/aac`)
  await fs('mk', volume, ...flags)
  for (const change of ['true', 'for f in d/a[bc]?; do echo more >>$f; chmod 600 $f; done']) {
    sh(`cd ${volume}; ${change}`)
    await fs('sync', `${volume}/`, `${volume}:/tree`)
    expect(await fs('sync', `${volume}/`, `${volume}:/tree`)).toMatchObject({ filesCount: 603, updatedCount: 0 })
    await fs('sync', `${volume}:/tree/`, `${volume}-back`)
    sh(`diff -r ${volume} ${volume}-back`)
  }
})

test('an upload that cannot fit is refused before it starts', async () => {
  await fs('mk', 'open')
  await fs('mk', 'small', '--quota', '20MiB')
  for (const [code, ...args] of [
    ['ENOSPC', 'sync', 'big/', 'open:/'],
    ['ENOSPC', 'put', ...[...'abcde'].map((name) => `big/${name}`), 'open:/'],
    ['EDQUOT', 'put', 'big/a', 'big/b', 'small:/'],
  ])
    await expect(fs(...args)).rejects.toThrow(new RegExp(`${code}.*the upload (needs|adds) at least`))
  for (const volume of ['open', 'small']) expect(await fs('ls', `${volume}:/`)).toEqual({ entries: [] })
})

test('small files that cannot fit are refused after the first few', async () => {
  await fs('mk', 'tiny', '--quota', '500KiB')
  sh('mkdir crumbs; head -c 1000000 /dev/urandom | split -a3 -b1000 - crumbs/')
  await expect(fs('sync', 'crumbs/', 'tiny:/')).rejects.toThrow(/EDQUOT.*the upload adds at least/)
  expect((await fs('ls', 'tiny:/')).entries.length).toBeLessThanOrEqual(50)
})

test('only what an upload really adds has to fit', async () => {
  await fs('mk', 'some')
  sh('truncate -s 100M big/sparse')
  await fs('sync', '--exclude', '[b-e]', 'big/', 'some:/')
  expect(await fs('sync', '--exclude', '[c-e]', 'big/', 'some:/')).toMatchObject({ createdCount: 1 })
})

test('--bwlimit slows both directions', async () => {
  await fs('mk', 'slow')
  sh('mkdir paced; head -c 1500K /dev/urandom >paced/large; head -c 548K /dev/urandom | split -b10K - paced/')
  for (const sides of [
    ['paced/', 'slow:/'],
    ['slow:/', 'paced-back'],
  ]) {
    const startMs = performance.now()
    await fs('sync', '--bwlimit', '1m', ...sides)
    expect(performance.now() - startMs).toBeGreaterThan(1_900)
  }
  sh('diff -r paced paced-back')
})
