import { expect, test, vi } from 'vitest'
import { Simulation } from '../../../sim/engine/index.ts'
import { drawsFor } from '../../../sim/population/index.ts'
import { WANT_ALL } from '../../../sim/queries/index.ts'
import { CYCLE_MS, TELL_MS } from '../../../sim/scenario/cycles.ts'
import { DiscoveryRun } from '../../../sim/scenario/discovery-run.ts'
import { churn } from '../../../sim/scenario/selection.ts'
import { readSettings } from '../../../sim/settings.ts'

const ASKED_COUNT = 200

/** A small grid that is asked for all of its nodes, many times within the next cycle. */
async function asked(progress: (line: string) => void = () => {}) {
  const size = { seed: 1, nodesCount: 20 }
  const { settings, network } = readSettings(churn, { start: 'established', queries: '1' }, size)
  const simulation = new Simulation({ seed: 1, ...network })
  const stage = { simulation, ...size, settings, samples: drawsFor(1, 'story'), progress }
  const { questions, grid } = await DiscoveryRun.begin(stage)
  for (let count = 0; count < ASKED_COUNT; count++)
    questions.ask({ ...settings.questions![0]!, where: 'true', isMatch: () => true, count: WANT_ALL }, 1)
  return { simulation, questions, grid }
}

test('who waits for the last answers hears how many are there', async () => {
  const lines: string[] = []
  const { simulation, questions } = await asked((line) => lines.push(line))
  // As slow as a large grid: a second of its time takes one of ours.
  using _clock = vi.spyOn(performance, 'now').mockImplementation(() => simulation.nowMs)
  await questions.finish()
  const counts = lines.flatMap((line) => /^waiting for answers: (\d+) are there/.exec(line)?.[1] ?? []).map(Number)
  expect(counts).toHaveLength(Math.floor(CYCLE_MS / TELL_MS))
  expect(counts[1]).toBeGreaterThan(counts[0]!)
})

test('a question whose asker has crashed is not waited for', async () => {
  const { simulation, questions, grid } = await asked()
  await simulation.run(CYCLE_MS)
  grid.kill(0.9)
  const killedMs = simulation.nowMs
  await questions.finish()
  expect(questions.lostCount).toBeGreaterThan(0)
  expect(questions.lostCount + questions.outcomes.length).toBe(ASKED_COUNT)
  expect(simulation.nowMs - killedMs).toBeLessThan(CYCLE_MS)
})
