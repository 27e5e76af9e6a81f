import { expect, test } from 'vitest'
import { AlertWatch, factsOf, type Alarm } from '../../../../aem/protocol/jobspec/alerts.ts'
import { seededRng, type Attributes } from '../../../../overlay/index.ts'
import { JobGrid } from '../job-grid.ts'

const CONTEXT = { wallMs: 1_795_000_000_000, rng: seededRng(1) }

test('a boolean alert fires each time it becomes true, and other alerts fire on each change', () => {
  const watch = new AlertWatch({ hot: 'loss > 10', phase: 'phase', big: 'MemoryUsed > 1GiB', broken: 'loss + "x"' })
  const seen = (metrics: Attributes, memoryBytes = 0): string[] => {
    const alarms: readonly Alarm[] = watch.look(factsOf(metrics, { memoryBytes }), CONTEXT)
    for (const alarm of alarms) watch.markReported(alarm)
    return alarms.map(({ name, value }) => `${name}=${value}`)
  }
  expect(seen({})).toEqual([])
  expect(seen({ loss: 11, phase: 'mesh' })).toEqual(['hot=true', 'phase=mesh'])
  expect(seen({ loss: 12, phase: 'mesh' })).toEqual([])
  expect(seen({ loss: 9, phase: 'solve' }, 2 ** 31)).toEqual(['phase=solve', 'big=true'])
  expect(seen({ loss: 99, phase: 'solve' }, 2 ** 31)).toEqual(['hot=true'])
})

test('an alert is logged once despite message loss and duplication', async () => {
  const grid = new JobGrid({ seed: 3, machineCount: 2, cores: 4, lossShare: 0.3, duplicateShare: 0.3 })
  await grid.sim.run(100)
  const [origin] = grid.ids as [string]
  const alerts = { early: 'CpuTime > 10', late: 'CpuTime > 40', never: 'CpuTime > 100' }
  const id = grid.submit(origin, { run: 'exit 0 in 60000', nodes: 2, alerts })
  await grid.sim.run(120_000)
  const sent = grid.logOf(id)!.flatMap((event) => (event.type === 'sent' ? [`${event.fromUnit} ${event.name}`] : []))
  expect(sent.toSorted()).toEqual(['0 early', '0 late', '1 early', '1 late'])
})

test.each([1, 2, 3, 4, 5])('the latest alert value is logged despite lost replies (seed %i)', async (seed) => {
  const grid = new JobGrid({ seed, machineCount: 2, cores: 4 })
  await grid.sim.run(100)
  const [origin] = grid.ids as [string]
  const id = grid.submit(origin, { run: 'exit 0 in 120000', nodes: 2, alerts: { step: 'step' } })
  await grid.sim.until(() => grid.view(id)?.state === 'running', 60_000)
  await grid.sim.run(5_000)
  grid.sim.network.lossShare = 0.4
  const { unitId, node } = grid.view(id)!.units.find((unit) => unit.node !== origin)!
  for (let step = 1; step <= 8; step++) {
    grid.services.get(node!)!.measured(unitId!, { step })
    await grid.sim.run(5_000)
  }
  await grid.sim.run(40_000)
  const steps = grid.logOf(id)!.flatMap((event) => (event.type === 'sent' ? [Number(event.data)] : []))
  expect(steps.at(-1)).toBe(8)
  expect(steps).toEqual([...new Set(steps)].toSorted())
})
