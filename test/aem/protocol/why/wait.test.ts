import { expect, test } from 'vitest'
import { longestOf, waitText } from '../../../../aem/protocol/index.ts'

const startsAtMs = Date.UTC(2026, 11, 20, 14, 17, 53)

test('describes a batch queue wait, with its reason and start time if known', () => {
  expect(waitText({ system: 'slurm', reason: 'Resources', startsAtMs })).toBe(
    'it is queued in slurm: Resources, expected to start at 2026-12-20 14:17:53 UTC',
  )
  expect(waitText({ system: 'gridengine' })).toBe('it is queued in gridengine')
})

test('picks the latest start, counting an unknown start as latest', () => {
  const [soon, late, unknown] = [{ startsAtMs }, { startsAtMs: startsAtMs + 1 }, {}].map((wait) => ({
    system: 'slurm',
    ...wait,
  }))
  expect(longestOf([soon!, late!])).toBe(late)
  expect(longestOf([unknown!, late!])).toBe(unknown)
  expect(longestOf([])).toBeUndefined()
})
