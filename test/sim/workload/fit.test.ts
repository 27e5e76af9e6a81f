import { expect, test } from 'vitest'
import { fitWorkload, syntheticWorkload, offeredLoad } from '../../../sim/workload/index.ts'

const FIT = { durationMs: 120_000, cores: 800, coresMax: 16, load: 1.2 }

test('scales a workload to the target duration and load', () => {
  const jobs = syntheticWorkload(2_000, 7)
  const fitted = fitWorkload(jobs, FIT)
  expect(fitted[0]!.submitMs).toBeCloseTo((jobs[0]!.submitMs * 120_000) / (jobs.at(-1)!.submitMs - jobs[0]!.submitMs))
  expect(fitted.at(-1)!.submitMs - fitted[0]!.submitMs).toBeCloseTo(120_000)
  expect(offeredLoad(fitted, 800)).toBeCloseTo(1.2, 1)
  expect(Math.max(...fitted.map(({ cores }) => cores))).toBe(16)
  expect(Math.max(...fitted.map(({ runMs }) => runMs))).toBe(30_000)
  for (const { runMs, limitMs } of fitted) expect(limitMs).toBeGreaterThanOrEqual(runMs)
})

test('a log too small for the load keeps the ratios of its run times', () => {
  const jobs = syntheticWorkload(3, 7).map((job, index) => ({ ...job, runMs: 1_000 * 10 ** index }))
  expect(fitWorkload(jobs, { ...FIT, file: 'a.swf' }).map(({ runMs }) => runMs)).toEqual([300, 3_000, 30_000])
})

test('a generated workload too small for the load runs every job at the cap', () => {
  const fitted = fitWorkload(syntheticWorkload(3, 7), FIT)
  expect(fitted.map(({ runMs }) => runMs)).toEqual([30_000, 30_000, 30_000])
})

test('synthetic jobs depend on the seed but not on their count', () => {
  expect(syntheticWorkload(5, 3)).toEqual(syntheticWorkload(9, 3).slice(0, 5))
  expect(syntheticWorkload(5, 4)).not.toEqual(syntheticWorkload(5, 3))
})
