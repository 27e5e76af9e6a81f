import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { byName, EntryList, PAGE_COUNT, RUN_COUNT, sortEntries } from '../../../../aem/data/results/entry-list.ts'
import type { ResultEntry } from '../../../../aem/data/results/index.ts'
import { readResultsFile, writeResultsFile } from '../../../../aem/execution/results/results-file.ts'
import { temporaryDirectory } from '../../execution/fixture.ts'

const around = (count: number): number[] => [count - 1, count, count + 1]

/** Returns entries out of order. Their names repeat, and have what JSON must escape. */
function entriesOf(length: number): ResultEntry[] {
  return Array.from({ length }, (_, at) => {
    return { type: 'file', name: `${(at * 7_919) % 3_001}\n"é😀\uDC80],`, bytes: at, mode: 0o644, mtimeMs: at / 3 }
  })
}

test.each([0, ...around(PAGE_COUNT), 3 * PAGE_COUNT + 1])('a list returns its %i entries each time', async (length) => {
  const entries = entriesOf(length)
  const list = await new EntryList().pushAll(entries)
  expect([list.length, [...list], [...list]]).toEqual([length, entries, entries])
})

test.each([0, ...around(RUN_COUNT), 2 * RUN_COUNT + 1])('sorts %i entries stably', async (length) => {
  const entries = entriesOf(length)
  const expected = entries.toSorted((one, other) => (one.name < other.name ? -1 : Number(one.name > other.name)))
  const sorted = await sortEntries<ResultEntry>(
    [{ type: 'cache', name: '.git' }, ...entries],
    byName,
    ({ type }) => type === 'file',
  )
  expect(JSON.stringify([...sorted])).toBe(JSON.stringify(expected))
})

test.each([0, ...around(PAGE_COUNT), 2_000])('a stored list of %i is the JSON of every release', async (length) => {
  const [file, entries] = [join(temporaryDirectory(), 'results'), entriesOf(length)]
  writeResultsFile(file, entries)
  expect([JSON.parse(readFileSync(file, 'utf8')), [...(await readResultsFile(file))!]]).toEqual([entries, entries])
  writeFileSync(file, JSON.stringify(entries))
  expect([...(await readResultsFile(file))!]).toEqual(entries)
})

test('refuses a stored list that is cut short', async () => {
  const file = join(temporaryDirectory(), 'results')
  writeResultsFile(file, entriesOf(PAGE_COUNT + 1))
  const text = readFileSync(file, 'utf8')
  for (const end of [0, 1, text.indexOf('\n'), text.indexOf('\n') + 1, -1]) {
    writeFileSync(file, text.slice(0, end))
    await expect(readResultsFile(file)).rejects.toThrow(SyntaxError)
  }
})
