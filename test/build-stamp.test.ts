import { mkdirSync, mkdtempSync, renameSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { buildIfStale, hashFiles } from '../scripts/build/stamp.ts'

let dir: string

/** Writes a file whose modification time is always the same. */
function write(name: string, text: string): void {
  writeFileSync(join(dir, name), text)
  utimesSync(join(dir, name), 0, 0)
}

/** Brings the output up to date, and returns whether that took a build. */
async function rebuilds(): Promise<boolean> {
  let hasBuilt = false
  await buildIfStale(join(dir, 'stamp'), hashFiles([join(dir, 'src')]), async () => {
    hasBuilt = true
    write('out', 'built')
    return [join(dir, 'out')]
  })
  return hasBuilt
}

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'roost-stamp-'))
  mkdirSync(join(dir, 'src'))
  write('src/a', 'one')
  await rebuilds()
})
afterEach(() => rmSync(dir, { recursive: true }))

test.each<[string, () => unknown]>([
  ['a source changes but keeps its size and time', () => write('src/a', 'two')],
  ['a source is added', () => write('src/b', '')],
  ['a source is renamed', () => renameSync(join(dir, 'src/a'), join(dir, 'src/b'))],
  ['an output is removed', () => rmSync(join(dir, 'out'))],
  ['an output is overwritten', () => write('out', 'other')],
  [
    'a build fails',
    () => buildIfStale(join(dir, 'stamp'), '', () => Promise.reject(new Error('failed'))).catch(() => {}),
  ],
])('builds once more after %s', async (_event, change) => {
  await change()
  expect([await rebuilds(), await rebuilds()]).toEqual([true, false])
})
