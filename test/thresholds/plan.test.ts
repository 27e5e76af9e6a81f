import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { SEED } from '../support/seed.ts'
import { constantAt } from './constants.ts'
import { longPlan, SEEDS_COUNT, wholePlan, type Plan } from './plan.ts'
import { OUT_OF_REACH } from './table.ts'

test('ten consecutive seeds run every case once', () => {
  const namesOf = ({ loads, outages }: Plan): string[] => [...loads, ...outages].map(({ name }) => name)
  const dealt = Array.from({ length: SEEDS_COUNT }, (_, at) => namesOf(longPlan(SEED + at)))
  expect(dealt.flat().sort()).toEqual(namesOf(wholePlan(SEED)).sort())
})

test('the constants and tests that the table names exist', () => {
  for (const [place, name] of OUT_OF_REACH) {
    if (place.includes(' ')) expect(constantAt(place)).toBeGreaterThan(0)
    if (name) expect(existsSync(join(import.meta.dirname, `../${name}.test.ts`)), name).toBe(true)
  }
})
