import { expect, test } from 'vitest'
import { valuesOf } from '../../../sim/report/values.ts'
import type { Sections } from '../../../sim/scenario/index.ts'
import { resultWarnings } from '../../../sim/scenario/warnings.ts'
import { simulate } from '../../../sim/simulate.ts'

test('detections that a short run reports as due are those that a longer run adds', async () => {
  const run = (cycles: number) => simulate('membership', { nodes: 10, kill: '30%@1', loss: 0, cycles })
  const [short, long] = [await run(1), await run(8)]
  expect(long.sections['membership']).toMatchObject({ detections: 21, undetected: 0, undetectedShare: 0 })
  expect(long.warnings).toEqual([])
  const { detections, undetected } = short.sections['membership'] as Record<string, number>
  expect([detections! + undetected!, undetected! > 0]).toEqual([21, true])
})

test('times only the failures that a run of churn has time to detect', async () => {
  const { sections, warnings } = await simulate('membership', {
    nodes: 20,
    churn: '5%',
    kill: '10%@1',
    loss: 0,
    cycles: 10,
  })
  const { detections, series } = sections['membership'] as {
    detections: number
    series: { detections: number[] }
  }
  expect(warnings).toEqual([])
  expect(detections).toBeLessThan(series.detections.reduce((sum, count) => sum + count))
})

test.each<[Sections, string]>([
  [{ membership: { detections: 7, undetected: 3 } }, 'detections'],
  [{ selection: { queries: 7, askersLost: 3 } }, 'queries'],
  [{ replica: { takeovers: 7, pendingTakeovers: 3 } }, 'failovers'],
  [{ replica: { answered: 7, failed: 3 } }, 'operations'],
  [{ jobEvents: { count: 10, deliveredShare: 0.7 } }, 'events'],
  [{ survival: { submitted: 10, completed: 7 } }, 'jobs'],
])('warns that a time omits part of %j', (sections, what) => {
  expect(resultWarnings(sections, {})).toEqual([expect.stringContaining(`omits 3 of 10 ${what}`)])
})

test('does not warn about omissions beyond the 99th percentile', () => {
  expect(resultWarnings({ membership: { detections: 99, undetected: 1 } }, {})).toEqual([])
})

test('has a makespan only if every job completed', () => {
  const outcome = (ran: number) => {
    const sections = { jobs: { submitted: 200, ran, completedShare: ran / 200, makespanMs: 5 } }
    return [valuesOf(sections)['jobs.makespanMs'], resultWarnings(sections, {})]
  }
  expect(outcome(200)).toEqual([5, []])
  expect(outcome(199)).toEqual([null, [expect.stringContaining('Only 199 of 200 jobs')]])
})
