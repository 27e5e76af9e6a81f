import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { claimNews } from '../../../node/cli/news.ts'

const DAY_MS = 86_400_000

test('a topic is news once a week, and after its record is damaged', () => {
  const directory = mkdtempSync(join(tmpdir(), 'roost-news-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  expect([0, 6, 8, 9].map((days) => claimNews(directory, 'a', days * DAY_MS))).toEqual([true, false, true, false])
  expect(claimNews(directory, 'b', 9 * DAY_MS)).toBe(true)
  writeFileSync(join(directory, 'notes.json'), 'null')
  expect(claimNews(directory, 'b', 9 * DAY_MS)).toBe(true)
})
