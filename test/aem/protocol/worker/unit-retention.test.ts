import { expect, test } from 'vitest'
import {
  UNITS_FORGOTTEN_COUNT,
  UNITS_KEPT_COUNT_MAX,
  UNITS_RECENT_COUNT,
  ELEMENTS_SEPARATE_COUNT,
} from '../../../../aem/protocol/worker/retention-limits.ts'
import { UnitRetention } from '../../../../aem/protocol/worker/unit-retention.ts'
import { EXPIRY_GAP_MS, KEEP_MS } from '../../../../aem/protocol/base/timing.ts'
import { JobGrid } from '../job-grid.ts'
import { SLOW } from '../../../support/long-test.ts'

const HOUR_MS = 3_600_000

async function oneNode(isRestarted: boolean) {
  const grid = new JobGrid({ seed: 1, machineCount: 1, cores: 32, keepMs: HOUR_MS })
  const node = grid.ids[0]!
  await grid.sim.run(100)
  const perhapsRestart = async (): Promise<void> => {
    if (isRestarted) grid.crash(node)
    grid.restart(node)
    await grid.sim.run(10_000)
  }
  return { grid, node, unitLogs: grid.machines.get(node)!.unitLogs, perhapsRestart }
}

test.each([false, true])(
  'an idle node removes each unit when its retention time ends (restart: %s)',
  async (isRestarted) => {
    const { grid, node, unitLogs, perhapsRestart } = await oneNode(isRestarted)
    const long = grid.submit(node, { run: `exit 0 in ${HOUR_MS / 2}` })
    grid.submit(node, { run: 'exit 0 after 10' })
    await grid.sim.run(HOUR_MS - 20_000)
    await perhapsRestart()
    expect(unitLogs.size).toBe(2)
    await grid.sim.run(20_000 + EXPIRY_GAP_MS)
    expect([...unitLogs.keys()]).toEqual([`${long}.1.0`])
    await grid.sim.run(HOUR_MS / 2)
    expect(unitLogs.size).toBe(0)
  },
)

test.each([false, true])(
  'without runners, all units of a large array stay on disk, but only recent ones in memory (restart: %s)',
  SLOW,
  async (isRestarted) => {
    const { grid, node, unitLogs, perhapsRestart } = await oneNode(isRestarted)
    grid.machines.get(node)!.hasRunners = false
    const count = UNITS_RECENT_COUNT + 2 * UNITS_FORGOTTEN_COUNT
    grid.submit(node, { run: 'exit 0 after 10', array: `1-${count}` })
    await grid.sim.run(200_000)
    await perhapsRestart()
    const service = grid.services.get(node)!
    const unitIds = [...unitLogs.keys()]
    expect(unitIds).toHaveLength(count)
    expect(unitIds.filter((unitId) => service.unit(unitId))).toHaveLength(UNITS_RECENT_COUNT)
    expect(service.unit(unitIds[0]!)).toBeUndefined()
    const hold = { type: 'hold', unitId: unitIds[0]!, cores: 1, memoryBytes: 0, holdMs: 1_000 } as const
    expect(await service.answer(node, hold)).toEqual({ type: 'refused', reason: 'the unit has ended' })
    await grid.sim.run(HOUR_MS + EXPIRY_GAP_MS)
    expect(unitLogs.size).toBe(0)
  },
)

test.each([false, true])(
  'settled elements of a journal do not stay in memory (restart: %s)',
  SLOW,
  async (isRestarted) => {
    const { grid, node, unitLogs, perhapsRestart } = await oneNode(isRestarted)
    const id = grid.submit(node, { run: 'exit 0 after 10', array: '1-300' })
    await grid.sim.run(200_000)
    await perhapsRestart()
    const unitIds = grid.machines.get(node)!.started.map(({ order }) => order.unitId)
    expect([grid.view(id)!.state, unitIds.length]).toEqual(['done', 300])
    const journaled = unitIds.filter((unitId) => !unitLogs.has(unitId))
    expect(journaled.length).toBeGreaterThan(200)
    expect(journaled.filter((unitId) => grid.services.get(node)!.unit(unitId))).toEqual([])
  },
)

test('units are removed early only above the count limit, and all share one timer', () => {
  const forgotten: string[] = []
  const sleptMs: number[] = []
  const context = { runtime: { nowMs: 0 }, sleep: (delayMs: number) => new Promise(() => sleptMs.push(delayMs)) }
  const ports = {
    keepMs: KEEP_MS,
    launcher: { forget: (unitId: string) => forgotten.push(unitId) },
    units: { remove: () => {} },
  }
  const kept = new UnitRetention(context as never, ports as never, () => {})
  for (let index = 0; index < UNITS_KEPT_COUNT_MAX; index++) kept.add(`${index}`)
  expect(forgotten).toEqual([])
  kept.add('one more')
  expect(forgotten).toEqual(Array.from({ length: UNITS_FORGOTTEN_COUNT }, (_, index) => `${index}`))
  expect(sleptMs).toEqual([KEEP_MS + EXPIRY_GAP_MS])
})

test('only an array of over 10,000 elements is merged, and it displaces nothing', () => {
  const [forgotten, holders] = [[] as string[], [] as string[]]
  const context = { runtime: { nowMs: 0 }, sleep: () => new Promise(() => {}) }
  const launcher = {
    forget: (unitId: string) => forgotten.push(unitId),
    merge: (_: string, into: string) => holders.push(into),
  }
  const kept = new UnitRetention(
    context as never,
    { keepMs: KEEP_MS, launcher, units: { remove: async () => {} } } as never,
    () => {},
  )
  const unitIds = Array.from(
    { length: UNITS_KEPT_COUNT_MAX + 1_000 },
    (_, element) => `${'a'.repeat(26)}_${element}.1.0`,
  )
  for (let element = 0; element < 10_000; element++) kept.add(`${'b'.repeat(26)}_${element}.1.0`, 10_000)
  expect(holders).toEqual([])
  for (const unitId of unitIds) kept.add(unitId, unitIds.length)
  expect(forgotten).toEqual([])
  expect([holders.length, ...new Set(holders)]).toEqual([unitIds.length - ELEMENTS_SEPARATE_COUNT, unitIds[0]])
})
