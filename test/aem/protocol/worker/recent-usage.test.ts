import { expect, test } from 'vitest'
import { RecentUsage } from '../../../../aem/protocol/worker/recent-usage.ts'

const HOUR_MS = 3_600_000
const order = (owner: string, cores = 1): { owner: string; cores: number } => ({ owner, cores })

test('running units are charged by their cores', () => {
  const usage = new RecentUsage(0)
  usage.count([order('one', 4), order('other')], 10 * HOUR_MS)
  expect(usage.factorOf('one', 10 * HOUR_MS)).toBeLessThan(usage.factorOf('other', 10 * HOUR_MS))
  expect(usage.factorOf('nobody', 10 * HOUR_MS)).toBe(1)
})

test('usage is rebuilt from unit logs in any order after a restart', () => {
  const before = new RecentUsage(0)
  before.count([order('one', 2), order('other')], 8 * HOUR_MS)
  const past = [
    { order: order('one', 2), fromMs: -8 * HOUR_MS, untilMs: 0 },
    { order: order('other'), fromMs: -8 * HOUR_MS, untilMs: 0 },
  ]
  for (const found of [past, past.toReversed()]) {
    const after = new RecentUsage(HOUR_MS, found)
    for (const owner of ['one', 'other'])
      expect(after.factorOf(owner, HOUR_MS)).toBeCloseTo(before.factorOf(owner, 9 * HOUR_MS), 2)
  }
})
