import { expect, test } from 'vitest'
import { longestOf, waitText } from '../../../../aem/protocol/index.ts'

const startsAtMs = Date.UTC(2026, 11, 20, 14, 17, 53)

test('of a unit in a batch system it is told what for and until when it waits, as far as that says so', () => {
  expect(waitText({ system: 'slurm', reason: 'Resources', startsAtMs })).toBe(
    'it is queued in slurm: Resources, expected to start at 2026-12-20 14:17:53 UTC',
  )
  expect(waitText({ system: 'gridengine' })).toBe('it is queued in gridengine')
})

test('a job waits for that of its units which begins last, or nobody knows when', () => {
  const [soon, late, unknown] = [{ startsAtMs }, { startsAtMs: startsAtMs + 1 }, {}].map((wait) => ({
    system: 'slurm',
    ...wait,
  }))
  expect(longestOf([soon!, late!])).toBe(late)
  expect(longestOf([unknown!, late!])).toBe(unknown)
  expect(longestOf([])).toBeUndefined()
})
