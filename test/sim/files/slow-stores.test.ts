import { afterEach, expect, test, vi } from 'vitest'
import { play, type Report } from '../../../sim/play.ts'
import { SCENARIOS } from '../../../sim/scenario/index.ts'
import { Hedging } from '../../../xfs/protocol/data/hedging.ts'

afterEach(() => vi.restoreAllMocks())

const run = (): Promise<Report> =>
  play(SCENARIOS.get('slow-stores')!, {
    nodesCount: 8,
    seed: 1,
    passage: 'plain',
    given: { cycles: '12' },
    progress: () => {},
  })

test('nobody waits for a store that is slow, and few requests are sent twice', async () => {
  const { hedgedMs, aloneMs } = (await run()).sections
  expect(hedgedMs!['p99']).toBeLessThan(0.3 * (aloneMs!['p99'] as number))
})

test('it is found out when all wait, and when most requests are sent twice', async () => {
  const first = Hedging.prototype.first
  vi.spyOn(Hedging.prototype, 'first').mockImplementation(function (this: Hedging, stores, ...rest) {
    return first.call(this, stores.slice(0, 1), ...rest) as never
  })
  await expect(run()).rejects.toThrow('a slow store is not waited for')
  vi.restoreAllMocks()
  vi.spyOn(Hedging.prototype, 'hedgedCount', 'get').mockReturnValue(400)
  await expect(run()).rejects.toThrow('few are asked twice')
})
