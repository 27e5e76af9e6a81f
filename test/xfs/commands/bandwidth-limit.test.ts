import { expect, test } from 'vitest'
import { parseRate } from '../../../xfs/commands/bandwidth-limit.ts'
import { RepairRates } from '../../../xfs/protocol/data/repair-rates.ts'
import { repairRateAttributes, requireValidRepairRate } from '../../../xfs/service/repair-rate.ts'

test.each([
  ['500', 500 * 1024],
  ['1.5m', 1.5 * 1024 ** 2],
  ['2MiB', 2 * 1024 ** 2],
  ['2MB', 2e6],
  ['1G', 1024 ** 3],
  ['600b', 600],
  ['10 MiB/s', 10 * 1024 ** 2],
  ['0', 0],
])('--bwlimit %s is %d bytes per second, as in rsync', (text, rate) => expect(parseRate(text)).toBe(rate))

test.each(['', '-1', 'fast', '1,5m', '10Mbit', '1b'])('--bwlimit "%s" is refused', (text) => {
  expect(() => parseRate(text)).toThrow('expected a rate')
})

test('repair keeps to the rate of each machine that a copy passes through', async () => {
  const limits = { slow: { 'repair-rate': '1MiB/s' }, leader: { 'repair-rate': '4MiB' }, fast: {} }
  const runtime = { self: 'leader', nowMs: 0 }
  const nodes = { get: (id) => ({ attributes: repairRateAttributes(limits[id]) }) }
  const elapsedMs = async (store: string): Promise<number> => {
    let latestMs = 0
    const rates = new RepairRates({ runtime, nodes, sleep: async (ms) => void (latestMs = Math.max(latestMs, ms)) })
    await Promise.all(Array.from({ length: 8 }, () => rates.wait(store, 2 ** 20)))
    return latestMs
  }
  expect([await elapsedMs('slow'), await elapsedMs('fast'), await elapsedMs('leader')]).toEqual([8_000, 2_000, 0])
  expect(new RepairRates({ runtime, nodes }).sortUnlimitedFirst(['slow', 'fast'])).toEqual(['fast', 'slow'])
  expect(() => requireValidRepairRate({ 'repair-rate': 100 })).toThrow('at least 64KiB/s')
})
