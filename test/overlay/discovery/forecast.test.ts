import { expect, test } from 'vitest'
import { Forecast } from '../../../overlay/discovery/forecast.ts'
import { seededRng } from '../../../overlay/index.ts'
import { mean } from '../../../sim/metrics/index.ts'

/** Fraction of all matches that each node stores. */
const EFFORT = 0.03

const forFifty = (foundCount: number) => ({ foundCount, missingCount: 50 - foundCount, reserveCount: 0 })

/** Queries five nodes, then as many more as the forecast suggests. Returns the number of matches found. */
function foundCountOf(grid: { matchCount: number; guessedCount: number }, seed: number): number {
  const rng = seededRng(seed)
  const found = new Set<number>()
  const ask = (): void => {
    for (let match = 0; match < grid.matchCount; match++) if (rng.real() < EFFORT) found.add(match)
  }
  const forecast = new Forecast({ guessedCount: grid.guessedCount, ownEffort: 0 })
  for (let count = 0; count < 5; count++) {
    forecast.open(EFFORT)
    ask()
    forecast.close({ effort: EFFORT, spentEffort: EFFORT })
  }
  const effort = Math.min(forecast.remainingEffort(forFifty(found.size)), 3)
  for (let count = Math.round(effort / EFFORT); count > 0; count--) ask()
  return found.size
}

test.each([
  ['right', { matchCount: 100, guessedCount: 100 }],
  ['right, with many matches', { matchCount: 200, guessedCount: 200 }],
  ['far too low', { matchCount: 200, guessedCount: 5 }],
  ['far too high', { matchCount: 200, guessedCount: 5_000 }],
  ['zero', { matchCount: 200, guessedCount: 0 }],
])('the forecast effort finds about the wanted number if the initial guess is %s', (_, grid) => {
  const foundCount = mean(Array.from({ length: 200 }, (_count, seed) => foundCountOf(grid, seed)))
  expect(Math.abs(foundCount - 50)).toBeLessThan(3)
})

test('having no local match is consistent with 100 matches in the grid, but not with 1,000', () => {
  const effortWith = (guessedCount: number): number =>
    new Forecast({ guessedCount, ownEffort: 0.02 }).remainingEffort(forFifty(0))
  expect(effortWith(100)).toBeLessThan(1.1)
  expect(effortWith(1_000)).toBe(Infinity)
})

test.each([[0], [30]])('no effort is enough to find 50 of %i matches', (guessedCount) => {
  expect(new Forecast({ guessedCount, ownEffort: 0.02 }).remainingEffort(forFifty(0))).toBe(Infinity)
})

test('one poor answer does not trigger more subqueries, but many do', () => {
  const forecast = new Forecast({ guessedCount: 100, ownEffort: EFFORT })
  const askedCount = Math.ceil(forecast.remainingEffort(forFifty(3)) / EFFORT)
  for (let count = 0; count < askedCount; count++) forecast.open(EFFORT)
  forecast.close({ effort: EFFORT, spentEffort: EFFORT })
  expect(forecast.remainingEffort(forFifty(3))).toBe(0)
  for (let count = 2; count < askedCount; count++) forecast.close({ effort: EFFORT, spentEffort: EFFORT })
  expect(forecast.remainingEffort(forFifty(42))).toBeGreaterThan(5 * EFFORT)
})

test('an unanswered subquery does not change the estimate', () => {
  const forecast = new Forecast({ guessedCount: 100, ownEffort: EFFORT })
  const before = forecast.remainingEffort(forFifty(3))
  forecast.open(before)
  forecast.close({ effort: before, spentEffort: 0 })
  expect(forecast.remainingEffort(forFifty(3))).toBe(before)
})
