import { expect, test } from 'vitest'
import { valuesOf } from '../../../sim/report/index.ts'
import { simulate, type SimulateOptions } from '../../../sim/simulate.ts'
import { SLOW } from '../../support/long-test.ts'

async function run(options: SimulateOptions) {
  const { sections, warnings } = await simulate('directory', options)
  return { values: valuesOf(sections) as Record<string, number>, warnings: warnings?.join(' ') }
}

test('finds jobs and applications by routing while nodes leave', SLOW, async () => {
  const { values, warnings } = await run({
    nodes: 40,
    cycles: 6,
    churn: '2%',
    lookups: 40,
    protocol: 'roost:cellSize=8',
  })
  expect(values).toMatchObject({
    'directory.departures': 4,
    'directory.successShare': 1,
    'jobEvents.deliveredShare': 1,
  })
  expect(values['directory.count']).toBeGreaterThan(30)
  expect(values['jobEvents.pushedShare']).toBeGreaterThan(0.8)
  expect(values['routing.hops']).toBeGreaterThan(1)
  expect(values['routing.tableSize']).toBeLessThan(39)
  expect(warnings).toBe('')
})

test('reports failed lookups and lost events on a very slow network, the same for the same seed', SLOW, async () => {
  const options = { nodes: 8, cycles: 4, churn: 0, lookups: 10, latency: 'constant:3000' }
  const { values } = await run(options)
  expect(values['directory.successShare']).toBeLessThan(0.5)
  expect(values['directory.latencyMs.p50']).toBeGreaterThan(2_000)
  expect(values['jobEvents.pushedShare']).toBeLessThan(0.5)
  expect(values['jobEvents.deliveredShare']).toBeLessThan(0.5)
  expect((await run(options)).values).toEqual(values)
})

test('reports stale records after failovers, the traffic of lookups, and a grid too small to route', SLOW, async () => {
  const options = { nodes: 8, cycles: 20, churn: '8%' }
  const [quiet, busy] = [
    await run({ ...options, cycles: 8, churn: 0, lookups: 1 }),
    await run({ ...options, lookups: 200 }),
  ]
  expect(busy.values['directory.failovers']).toBeGreaterThan(0)
  const { 'directory.count': count, 'directory.interrupted': interrupted, 'directory.skipped': skipped } = busy.values
  expect(count! + interrupted! + skipped!).toBe(200)
  expect(busy.values['jobRecords.staleShare']).toBeGreaterThan(0)
  expect(busy.values['routing.bytesPerNodePerSecond']).toBeGreaterThan(
    2 * quiet.values['routing.bytesPerNodePerSecond']!,
  )
  expect(quiet.warnings).toContain('routing was not tested')
})

test('refuses a grid that is too large to run', async () => {
  await expect(run({ nodes: 301 })).rejects.toThrow('from 8 to 300')
})
