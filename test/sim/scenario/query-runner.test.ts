import { expect, test, vi } from 'vitest'
import { Simulation } from '../../../sim/engine/index.ts'
import { drawsFor } from '../../../sim/population/index.ts'
import { WANT_ALL } from '../../../sim/queries/index.ts'
import { CYCLE_MS, PROGRESS_INTERVAL_MS } from '../../../sim/scenario/phases/cycles.ts'
import { DiscoveryRun } from '../../../sim/scenario/overlay/discovery-run.ts'
import { churn } from '../../../sim/scenario/overlay/selection.ts'
import { readSettings } from '../../../sim/settings.ts'

const ASKED_COUNT = 200

/** Builds a small grid and schedules many queries for all its nodes within the next cycle. */
async function asked(progress: (line: string) => void = () => {}) {
  const size = { seed: 1, nodesCount: 20 }
  const { settings, network } = readSettings(churn, { start: 'established', queries: '1' }, size)
  const simulation = new Simulation({ seed: 1, ...network })
  const context = { simulation, ...size, settings, samples: drawsFor(1, 'story'), progress }
  const { queries, grid } = await DiscoveryRun.begin(context)
  for (let count = 0; count < ASKED_COUNT; count++)
    queries.ask({ ...settings.queries![0]!, where: 'true', isMatch: () => true, count: WANT_ALL }, 1)
  return { simulation, queries, grid }
}

test('reports progress while waiting for the last queries', async () => {
  const lines: string[] = []
  const { simulation, queries } = await asked((line) => lines.push(line))
  // Make real time follow virtual time, as it roughly does in a large grid.
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => simulation.nowMs)
  await queries.finish()
  const counts = lines.flatMap((line) => /^waiting for queries: (\d+) finished/.exec(line)?.[1] ?? []).map(Number)
  expect(counts).toHaveLength(Math.floor(CYCLE_MS / PROGRESS_INTERVAL_MS))
  expect(counts[1]).toBeGreaterThan(counts[0]!)
})

test('does not wait for the queries of crashed nodes', async () => {
  const { simulation, queries, grid } = await asked()
  await simulation.run(CYCLE_MS)
  grid.kill(0.9)
  const killedMs = simulation.nowMs
  await queries.finish()
  expect(queries.lostCount).toBeGreaterThan(0)
  expect(queries.lostCount + queries.outcomes.length).toBe(ASKED_COUNT)
  expect(simulation.nowMs - killedMs).toBeLessThan(CYCLE_MS)
})
