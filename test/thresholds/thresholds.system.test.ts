import { expect, test } from 'vitest'
import { canMount } from '../support/mount.ts'
import { SEED } from '../support/seed.ts'
import { shortPlan } from './plan.ts'
import { crossThresholds } from './run.ts'

test.skipIf(!canMount())('data arrives unchanged on both sides of the thresholds', { timeout: 900_000 }, async () => {
  const faults = await crossThresholds(shortPlan(SEED), { seed: SEED })
  expect(faults, `replay with: node scripts/thresholds.ts ${SEED} --short`).toEqual([])
})
