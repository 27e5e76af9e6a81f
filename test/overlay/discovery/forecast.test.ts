import { expect, test } from 'vitest'
import { Forecast } from '../../../overlay/discovery/forecast.ts'
import { seededRng } from '../../../overlay/index.ts'
import { mean } from '../../../sim/metrics/index.ts'

/** The share of all matches that each node holds. */
const EFFORT = 0.03

const forFifty = (foundCount: number) => ({ foundCount, missingCount: 50 - foundCount, reserveCount: 0 })

/** How many are found when five nodes have answered, and then as many as the forecast says. */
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
  const effort = Math.min(forecast.lackingEffort(forFifty(found.size)), 3)
  for (let count = Math.round(effort / EFFORT); count > 0; count--) ask()
  return found.size
}

test.each([
  ['right', { matchCount: 100, guessedCount: 100 }],
  ['right, of many', { matchCount: 200, guessedCount: 200 }],
  ['far too low', { matchCount: 200, guessedCount: 5 }],
  ['far too high', { matchCount: 200, guessedCount: 5_000 }],
  ['that there are none', { matchCount: 200, guessedCount: 0 }],
])('the effort that is forecast finds about as many as are wanted where the guess is %s', (_, grid) => {
  const foundCount = mean(Array.from({ length: 200 }, (_count, seed) => foundCountOf(grid, seed)))
  expect(Math.abs(foundCount - 50)).toBeLessThan(3)
})

test('that the asker holds no match does not speak against a hundred, but against a thousand', () => {
  const effortWith = (guessedCount: number): number =>
    new Forecast({ guessedCount, ownEffort: 0.02 }).lackingEffort(forFifty(0))
  expect(effortWith(100)).toBeLessThan(1.1)
  expect(effortWith(1_000)).toBe(Infinity)
})

test.each([[0], [30]])('no effort is enough for fifty of %i', (guessedCount) => {
  expect(new Forecast({ guessedCount, ownEffort: 0.02 }).lackingEffort(forFifty(0))).toBe(Infinity)
})

test('a poor first answer has nobody else asked while the others are to come; poor answers of all have', () => {
  const forecast = new Forecast({ guessedCount: 100, ownEffort: EFFORT })
  const askedCount = Math.ceil(forecast.lackingEffort(forFifty(3)) / EFFORT)
  for (let count = 0; count < askedCount; count++) forecast.open(EFFORT)
  forecast.close({ effort: EFFORT, spentEffort: EFFORT })
  expect(forecast.lackingEffort(forFifty(3))).toBe(0)
  for (let count = 2; count < askedCount; count++) forecast.close({ effort: EFFORT, spentEffort: EFFORT })
  expect(forecast.lackingEffort(forFifty(42))).toBeGreaterThan(5 * EFFORT)
})

test('who did not answer says nothing of how many there are', () => {
  const forecast = new Forecast({ guessedCount: 100, ownEffort: EFFORT })
  const before = forecast.lackingEffort(forFifty(3))
  forecast.open(before)
  forecast.close({ effort: before, spentEffort: 0 })
  expect(forecast.lackingEffort(forFifty(3))).toBe(before)
})
