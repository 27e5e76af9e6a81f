import { existsSync, readdirSync, statSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, expect, test } from 'vitest'
import { DisplacedFiles, type DisplacedLimits } from '../../../../aem/data/results/index.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { folderWith } from '../folders/fixture.ts'
import { treeOf } from './tree.ts'

let stateDir: string

beforeEach(() => {
  stateDir = temporaryDirectory()
})

/** Keeps files as a fetch would that ran some days ago, and returns its directory. */
function keep(files: Record<string, string>, daysAgo: number, limits: DisplacedLimits = {}): string {
  const [folder, displaced] = [folderWith(files), new DisplacedFiles(stateDir, limits)]
  for (const name of Object.keys(files)) expect(displaced.keep(join(folder, name), name)).toBe(true)
  const time = new Date(Date.now() - daysAgo * 24 * 3_600_000)
  utimesSync(displaced.directory!, time, time)
  return displaced.directory!
}

test('files are private, and expire after a week', () => {
  const directories = [8, 6].map((daysAgo) => keep({ 'sub/a': 'a' }, daysAgo))
  new DisplacedFiles(stateDir).expire()
  expect(directories.map((path) => existsSync(path))).toEqual([false, true])
  expect(statSync(join(stateDir, 'displaced')).mode & 0o777).toBe(0o700)
})

test('the largest files go first, but none of the current command', () => {
  const directories = [keep({ edit: 'a' }, 2), keep({ edit: 'b', model: 'large' }, 1)]
  for (const _ of [1, 2]) directories.push(keep({ model: 'large' }, 0, { bytesMax: 4 }))
  expect(directories.map((path) => treeOf(path))).toEqual([
    { edit: 'a' },
    { edit: 'b' },
    { model: 'large' },
    { model: 'large' },
  ])
})

test('the oldest fetches go if there are too many files', () => {
  const directories = [3, 2, 1].map((daysAgo) => keep({ a: '', b: '' }, daysAgo, { countMax: 3 }))
  expect(directories.map((path) => existsSync(path))).toEqual([false, true, true])
})

test.skipIf(!existsSync('/proc/version'))('a file on another file system is copied within a limit', () => {
  // The file reports a size of 0.
  const displaced = new DisplacedFiles(stateDir, { bytesMax: 0, minorBytesMax: -1 })
  const outcomes = [true, false].map((isMinor) => displaced.keep('/proc/version', `${isMinor}`, { isMinor }))
  expect([outcomes, readdirSync(displaced.directory!)]).toEqual([[false, true], ['false']])
  expect(new DisplacedFiles(stateDir, { bytesMax: -1 }).keep('/proc/version', 'a')).toBe(false)
  expect(new DisplacedFiles(stateDir).keep('/proc/version', 'a', { isMinor: true })).toBe(true)
})
