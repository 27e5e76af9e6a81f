import { expect, test } from 'vitest'
import { JobGrid } from '../job-grid.ts'

test("a job with `sample` logs its units' resource use while they run", async () => {
  const grid = new JobGrid({ seed: 3, machineCount: 3, cores: 4, lossShare: 0.1, duplicateShare: 0.3 })
  await grid.sim.run(100)
  const [origin] = grid.ids as [string]
  const id = grid.submit(origin, { run: 'exit 0 in 63000', nodes: 2, sample: '10s' })
  await grid.sim.run(40_000)
  expect(grid.view(id)!.units[1]!.usage!.userMs).toBeGreaterThan(25_000)
  await grid.sim.run(60_000)
  const samples = grid.logOf(id)!.flatMap((event) => (event.type === 'sampled' ? [event] : []))
  for (const unit of [0, 1]) {
    const used = samples.filter((sample) => sample.unit === unit).map(({ usage }) => Math.round(usage.userMs! / 10_000))
    // Lost samples are skipped. Values are cumulative, so the next sample covers the gap.
    expect(used.length).toBeGreaterThan(2)
    expect([1, 2, 3, 4, 5, 6]).toEqual(expect.arrayContaining(used))
    expect(used).toEqual(used.toSorted((one, other) => one - other))
  }
})
