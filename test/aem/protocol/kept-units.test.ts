import { expect, test } from 'vitest'
import { UNITS_FORGOTTEN_COUNT, UNITS_KEPT_COUNT } from '../../../aem/protocol/hosting/unit-host.ts'
import { JobGrid } from './job-grid.ts'

test.each([false, true])(
  'a long job keeps what it has left, however many short ones came and went beside it (restart: %s)',
  async (isRestarted) => {
    const grid = new JobGrid({ seed: 1, machineCount: 1, cores: 32 })
    const node = grid.ids[0]!
    const { unitLogs } = grid.machines.get(node)!
    const runShort = async (count: number): Promise<void> => {
      grid.submit(node, { run: 'exit 0 after 10', array: `1-${count}` })
      await grid.sim.run(200_000)
    }
    await grid.sim.run(100)
    grid.submit(node, { run: 'exit 0 after 150000' })
    await grid.sim.run(1_000)
    const [long] = unitLogs.keys()
    await runShort(UNITS_KEPT_COUNT + UNITS_FORGOTTEN_COUNT - 2)
    if (isRestarted) {
      grid.crash(node)
      grid.restart(node)
      await grid.sim.run(10_000)
    }
    await runShort(UNITS_KEPT_COUNT / 2)
    expect(unitLogs.has(long!)).toBe(true)
    await runShort(UNITS_KEPT_COUNT / 2 + UNITS_FORGOTTEN_COUNT)
    expect(unitLogs.has(long!)).toBe(false)
    expect(unitLogs.size).toBeGreaterThanOrEqual(UNITS_KEPT_COUNT)
    expect(unitLogs.size).toBeLessThan(UNITS_KEPT_COUNT + UNITS_FORGOTTEN_COUNT)
  },
)
