import { hash } from 'node:crypto'
import { readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import type { ResultEntry } from '../../../../aem/data/results/index.ts'
import { LISTING_PAGE_COUNT } from '../../../../aem/data/results/paged-listing.ts'
import { treeOf } from '../../data/results/tree.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'
import { inherit, jobIdAt, SUBMITTED_AT_MS } from './inheritance.ts'

const baseOf = (text: string) => ({ bytes: 1, mtimeMs: 0, content: hash('sha256', text) })
const file = (name: string, text: string): ResultEntry & { text: string } => ({
  type: 'file',
  name,
  text,
  sha256: hash('sha256', text),
  bytes: 1,
  mode: 0o644,
  mtimeMs: 1e12,
})

/** Returns entries that take room on a page, and leave nothing in the sandbox. */
function padding(prefix: string, length: number): ResultEntry[] {
  return Array.from({ length }, (_, at) => ({ type: 'deleted', name: `${prefix}${at}` }))
}

const COUNTS = [0, LISTING_PAGE_COUNT - 2, LISTING_PAGE_COUNT - 1, LISTING_PAGE_COUNT, LISTING_PAGE_COUNT + 1]

test.each(COUNTS)('each element has its own version of a name that follows %i others', async (count) => {
  const sandbox = temporaryDirectory()
  const elements = [[...padding('a', count), file('m', '1')], [file('m', '2'), file('z', '2')], [file('m', '1')]]
  const warnings = await inherit(sandbox, [elements])
  expect(treeOf(sandbox)).toEqual({ 'by-item/0/m': '1', 'by-item/1/m': '2', 'by-item/2/m': '1', z: '2' })
  expect(warnings).toEqual([])
})

test.each(COUNTS)('finds parallel writes to names that follow %i others', async (count) => {
  const first = [file('b', '1'), ...padding('c', count), file('m', '1'), file('same', '1'), file('z', '1')]
  const second = [...padding('a', count), file('m', '2'), file('same', '1'), file('z', '2')]
  await expect(inherit(temporaryDirectory(), [[first], [second, second]])).rejects.toThrow(
    `jobs ${jobIdAt(0)}_0 and ${jobIdAt(1)}_0 wrote different contents to "m" and 1 more in parallel`,
  )
})

test('a file that a job has deleted does not conflict with a later one', async () => {
  const sandbox = temporaryDirectory()
  const deletion: ResultEntry = { type: 'deleted', name: 'm', base: baseOf('1') }
  await inherit(sandbox, [[[file('m', '1')]], [[deletion]], [[], [file('m', '2')]]])
  expect(readFileSync(join(sandbox, 'm'), 'utf8')).toBe('2')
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
  await inherit(sandbox, [[[file('old', '1')], [file('other', '2')]], [[file('new', '1')]]], { labels })
  expect(readdirSync(sandbox)).toEqual(left)
})

test.each([
  { labels: PARTIAL, tree: { 'by-item/0/m': '2', 'by-item/1/m': '1' } },
  { labels: {}, tree: { m: '2' } },
])("an array with $labels that rewrites another element's file leaves $tree", async ({ labels, tree }) => {
  const sandbox = temporaryDirectory()
  const rewritten = { ...file('m', '2'), base: baseOf('1') }
  await inherit(sandbox, [[[], [file('m', '1')]], [[rewritten]]], { labels })
  expect(treeOf(sandbox)).toEqual(tree)
})

test.each([
  { what: 'a partial rerun', labels: PARTIAL, left: ['other'] },
  { what: 'another array', labels: {}, left: [] },
])('after $what has deleted the results of two elements, $left is left', async ({ labels, left }) => {
  const sandbox = temporaryDirectory()
  const base = baseOf('1')
  const deletions = ['partial', 'other'].map((path): ResultEntry => ({ type: 'deleted', name: path, base }))
  await inherit(sandbox, [[[file('partial', '1')], [file('other', '1')]], [deletions]], { labels })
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
  const fetched = { ...file('fetched', 'x'), mtimeMs: SUBMITTED_AT_MS + 30_000 }
  await inherit(sandbox, [[[fetched]], [[file('out', '1')]]])
  const times = Object.keys(seconds).map((name) => Math.round(statSync(join(sandbox, name)).mtimeMs - SUBMITTED_AT_MS))
  expect(times).toEqual([-5_000, 30_000, 60_001, 60_002, 70_000])
})

test('an edited file that a later job of the chain has deleted stays deleted', async () => {
  const sandbox = sandboxWith({ source: 20 })
  const deletion: ResultEntry = { type: 'deleted', name: 'source', base: baseOf('x') }
  await inherit(sandbox, [[[file('out', '1')]], [[deletion]]])
  expect(readdirSync(sandbox)).toEqual(['out'])
})

test.each([
  { hasFormerDefaults: true, tree: { midway: '1', edited: 'x' } },
  { hasFormerDefaults: false, tree: { midway: 'x', edited: 'x' } },
])(
  'only in a folder that 0.4 sent is an older file no edit: $hasFormerDefaults',
  async ({ hasFormerDefaults, tree }) => {
    const sandbox = sandboxWith({ midway: 30, edited: 70 })
    await inherit(sandbox, [[[file('midway', '1'), file('edited', '1')]]], { hasFormerDefaults })
    expect(treeOf(sandbox)).toEqual(tree)
  },
)
