import { expect, test } from 'vitest'
import { GpuUse } from '../../../aem/execution/gpus/index.ts'
import { newUnit } from '../../../aem/execution/unit.ts'
import type { GpuLoad } from '../../../overlay/contract/index.ts'
import { GIB, gpu } from '../../support/gpus.ts'
import { orderFor } from './fixture.ts'

const DESKTOP: GpuLoad = { usedBytes: GIB / 2, utilizationPercent: 7, processes: [{ pid: 1, name: '/usr/bin/Xorg' }] }

/** Runs a unit for some time with a load on each of its devices. Returns its warning and the number of samples. */
async function watch(during: readonly (GpuLoad | undefined)[], seconds = 130): Promise<[string | undefined, number]> {
  let samplesCount = 0
  const loads = {
    refresh: async () => void samplesCount++,
    loadOf: (id: string) => (samplesCount === 0 ? DESKTOP : during[Number(id)]),
  }
  const use = new GpuUse(() => loads, 120_000)
  const unit = newUnit(orderFor('true', { devices: during.map((_, index) => gpu(index)) }), 'running')
  for (let second = 0; second < seconds; second++) await use.sample([unit], 1e6 + second * 1_000)
  return [use.warningOf(unit), samplesCount]
}

test('a desktop on the card does not hide that a unit leaves it unused', async () => {
  expect((await watch([DESKTOP]))[0]).toMatch("no use of the job's GPU was seen in over 2 min")
  expect((await watch([DESKTOP], 100))[0]).toBeUndefined()
})

test.each<Partial<GpuLoad>>([
  { processes: [{ pid: 2, name: 'python' }] },
  { usedBytes: GIB },
  { utilizationPercent: 30 },
])('%j counts as use, and ends the sampling', async (load) => {
  expect(await watch([{ ...DESKTOP, ...load }])).toEqual([undefined, 1])
})

test('counts the unused GPUs of a unit that has several', async () => {
  expect((await watch([{ ...DESKTOP, usedBytes: GIB }, DESKTOP]))[0]).toMatch("1 of the job's 2 GPUs")
})

test.each([undefined, { processes: [] }])('a device that reports %j causes no warning', async (load) => {
  expect((await watch([load]))[0]).toBeUndefined()
})

test('samples nothing for a unit without GPUs', async () => {
  expect(await watch([])).toEqual([undefined, 0])
})
