import { expect, test } from 'vitest'
import { MANY_CELLS, Siege } from './siege.ts'
import { SEED } from '../support/seed.ts'

/** Lies that are well formed, told to the protocols as they run. `node scripts/fuzz.ts` tells as many as one likes. */

/** Few lies are forgeries, and most of those go to selection: of 400, by chance, none may reach another protocol. */
const LIES_COUNT = 1_500
const FIXED_SEED = 1

test.each([
  { seed: FIXED_SEED, how: 'of one cell', options: {} },
  { seed: SEED, how: 'of one cell', options: {} },
  { seed: SEED, how: 'of many cells', options: MANY_CELLS },
])('a grid $how that is lied to holds only what was signed, and heals (seed $seed)', async (story) => {
  const siege = new Siege({ seed: story.seed, ...story.options })
  await siege.settle()
  await siege.lie(LIES_COUNT)
  expect(siege.liesCount).toBe(LIES_COUNT)
  expect([...siege.refusedBy.keys()].filter((reason) => reason.endsWith('forged')).length).toBeGreaterThan(1)
  await siege.heal()
})
