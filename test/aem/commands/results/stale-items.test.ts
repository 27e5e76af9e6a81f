import { expect, test } from 'vitest'
import { changeOfMatches } from '../../../../aem/commands/results/stale-items.ts'
import type { ResultEntry } from '../../../../aem/data/results/index.ts'

/** Each change is the name of a file that was written, or of a deleted one after `-`. */
test.each([
  ['p/*', 'p/a other p/.hidden', undefined],
  ['p/*', 'p/b/inner', 'created 1 file (p/b)'],
  ['p/*/', 'p/file', undefined],
  ['p/*/', 'p/b/inner', 'created 1 file (p/b)'],
  ['p/*', '-p/a p/b', 'created 1 file (p/b) and deleted 1 file (p/a)'],
  ['p/*', '-p/a p/a p/b -p/b', undefined],
])('the matches of %s after `%s`: %s', (pattern, changes, expected) => {
  const results = changes.split(' ').map((word) => ({
    entry: { type: word.startsWith('-') ? 'deleted' : 'file', name: word.replace('-', '') } as ResultEntry,
  }))
  expect(changeOfMatches([pattern], ['p/a'], results)).toBe(expected)
})
