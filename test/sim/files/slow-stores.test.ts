import { afterEach, expect, test, vi } from 'vitest'
import { play, type Report } from '../../../sim/play.ts'
import { SCENARIOS } from '../../../sim/scenario/index.ts'
import { Hedging } from '../../../xfs/protocol/data/hedging.ts'
import { SLOW } from '../../support/long-test.ts'

afterEach(() => vi.restoreAllMocks())

const run = (): Promise<Report> =>
  play(SCENARIOS.get('slow-stores')!, {
    nodesCount: 8,
    seed: 1,
    codecMode: 'plain',
    given: { cycles: '12' },
    progress: () => {},
  })

test('hedging avoids a slow store with few extra requests', async () => {
  const { hedgedMs, aloneMs } = (await run()).sections
  expect(hedgedMs!['p99']).toBeLessThan(0.3 * (aloneMs!['p99'] as number))
})

test('the scenario reports it if reads are never hedged, and fails if most are', SLOW, async () => {
  const first = Hedging.prototype.first
  vi.spyOn(Hedging.prototype, 'first').mockImplementation(function (this: Hedging, stores, ...rest) {
    return first.call(this, stores.slice(0, 1), ...rest) as never
  })
  const { sections, warnings } = await run()
  expect(sections['hedgedMs']!['p99']).toBeGreaterThan(0.5 * (sections['aloneMs']!['p99'] as number))
  expect(warnings).toEqual([expect.stringContaining('did not halve')])
  vi.restoreAllMocks()
  vi.spyOn(Hedging.prototype, 'hedgedCount', 'get').mockReturnValue(400)
  await expect(run()).rejects.toThrow('few reads are hedged')
})
