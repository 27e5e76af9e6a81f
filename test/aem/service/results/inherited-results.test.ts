import { readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ResultEntry } from '../../../../aem/data/results/index.ts'
import { LISTING_PAGE_COUNT } from '../../../../aem/data/results/paged-listing.ts'
import { treeOf } from '../../data/results/tree.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { inherit, jobIdAt, SUBMITTED_AT_MS } from './inheritance.ts'

const file = (name: string, sha256: string): ResultEntry => ({
  type: 'file',
  name,
  sha256,
  bytes: 1,
  mode: 0o644,
  mtimeMs: 1e12,
})

/** Returns entries that take room on a page, and leave nothing in the sandbox. */
function padding(prefix: string, length: number): ResultEntry[] {
  return Array.from({ length }, (_, at) => ({ type: 'deleted', name: `${prefix}${at}` }))
}

const COUNTS = [0, LISTING_PAGE_COUNT - 2, LISTING_PAGE_COUNT - 1, LISTING_PAGE_COUNT, LISTING_PAGE_COUNT + 1]

test.each(COUNTS)('the first element keeps a name that follows %i others', async (count) => {
  const sandbox = temporaryDirectory()
  const elements = [
    [...padding('a', count), file('m', 'one')],
    [file('m', 'two'), file('z', 'two')],
    [file('m', 'one')],
  ]
  const warnings = await inherit(sandbox, [elements])
  const tree = Object.fromEntries(readdirSync(sandbox).map((name) => [name, readFileSync(join(sandbox, name), 'utf8')]))
  expect(tree).toEqual({ m: '0', 'm.roost-element-1': '1', z: '1' })
  expect(warnings).toEqual([`job ${jobIdAt(0)}: another version of m is in m.roost-element-1`])
})

test.each(COUNTS)('finds parallel writes to names that follow %i others', async (count) => {
  const first = [file('b', 'one'), ...padding('c', count), file('m', 'one'), file('same', 'one'), file('z', 'one')]
  const second = [...padding('a', count), file('m', 'two'), file('same', 'one'), file('z', 'two')]
  await expect(inherit(temporaryDirectory(), [[first], [second, second]])).rejects.toThrow(
    `jobs ${jobIdAt(0)}_0 and ${jobIdAt(1)}_0 wrote different contents to "m" and 1 more in parallel`,
  )
})

test('a file that a job has deleted does not conflict with a later one', async () => {
  const sandbox = temporaryDirectory()
  const deletion: ResultEntry = { type: 'deleted', name: 'm', base: { bytes: 1, mtimeMs: 1e12 } }
  await inherit(sandbox, [[[file('m', 'one')]], [[deletion]], [[], [file('m', 'two')]]])
  expect(readFileSync(join(sandbox, 'm'), 'utf8')).toBe('1')
})

const PARTIAL = { 'roost/first-run': jobIdAt(0), 'roost/part-of': jobIdAt(0) }
const STARTS_OVER = { ...PARTIAL, 'roost/starts-over': 'true' }

test.each([
  { what: 'a partial rerun that starts over', labels: STARTS_OVER, left: ['new', 'other'] },
  { what: 'a partial rerun that continues', labels: PARTIAL, left: ['new', 'old', 'other'] },
  {
    what: 'the rerun of another array',
    labels: { ...STARTS_OVER, 'roost/first-run': jobIdAt(2) },
    left: ['new', 'old', 'other'],
  },
])('after $what, $left is left', async ({ labels, left }) => {
  const sandbox = temporaryDirectory()
  await inherit(sandbox, [[[file('old', 'one')], [file('other', 'two')]], [[file('new', 'one')]]], { labels })
  expect(readdirSync(sandbox)).toEqual(left)
})

test.each([
  { labels: PARTIAL, tree: { m: '1', 'm.roost-element-0': '0' } },
  { labels: {}, tree: { m: '0' } },
])("an array with $labels that rewrites another element's file leaves $tree", async ({ labels, tree }) => {
  const sandbox = temporaryDirectory()
  const rewritten = { ...file('m', 'two'), base: { bytes: 1, mtimeMs: 1e12 } }
  await inherit(sandbox, [[[], [file('m', 'one')]], [[rewritten]]], { labels })
  expect(treeOf(sandbox)).toEqual(tree)
})

test.each([
  { what: 'a partial rerun', labels: PARTIAL, left: ['other'] },
  { what: 'another array', labels: {}, left: [] },
])('after $what has deleted the results of two elements, $left is left', async ({ labels, left }) => {
  const sandbox = temporaryDirectory()
  const base = { bytes: 1, mtimeMs: 1e12 }
  const deletions = ['partial', 'other'].map((path): ResultEntry => ({ type: 'deleted', name: path, base }))
  await inherit(sandbox, [[[file('partial', 'one')], [file('other', 'two')]], [deletions]], { labels })
  expect(readdirSync(sandbox)).toEqual(left)
})

/** Makes a sandbox whose files each date from some seconds after the jobs' submission. Results date from second 60. */
function sandboxWith(seconds: Record<string, number>): string {
  const sandbox = temporaryDirectory()
  for (const [name, second] of Object.entries(seconds)) {
    writeFileSync(join(sandbox, name), 'x')
    utimesSync(join(sandbox, name), 0, SUBMITTED_AT_MS / 1_000 + second)
  }
  return sandbox
}

test('only the files that were edited while a job ran become newer than its results, in their order', async () => {
  const seconds = { Makefile: -5, fetched: 30, header: 10, source: 20, later: 70 }
  const sandbox = sandboxWith(seconds)
  const fetched = { ...file('fetched', 'one'), mtimeMs: SUBMITTED_AT_MS + 30_000 }
  await inherit(sandbox, [[[fetched]], [[file('out', 'one')]]])
  const times = Object.keys(seconds).map((name) => Math.round(statSync(join(sandbox, name)).mtimeMs - SUBMITTED_AT_MS))
  expect(times).toEqual([-5_000, 30_000, 60_001, 60_002, 70_000])
})

test('an edited file that a later job of the chain has deleted stays deleted', async () => {
  const sandbox = sandboxWith({ source: 20 })
  const deletion: ResultEntry = { type: 'deleted', name: 'source', base: { bytes: 1, mtimeMs: 1e12 + 1 } }
  await inherit(sandbox, [[[file('out', 'one')]], [[deletion]]])
  expect(readdirSync(sandbox)).toEqual(['out'])
})

test('warns of an edit that a job has overwritten, but not of older or newer files', async () => {
  const seconds = { old: -5, edited: 30, later: 70 }
  const base = { bytes: 1, mtimeMs: SUBMITTED_AT_MS - 5_000 }
  const written = Object.keys(seconds).map((name) => ({ ...file(name, 'one'), base }))
  expect(await inherit(sandboxWith(seconds), [[written]])).toEqual([
    `job ${jobIdAt(0)}: wrote "edited" later than the version in your folder, so this job gets the later one`,
  ])
})
