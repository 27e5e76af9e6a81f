import { expect, test } from 'vitest'
import { Simulation } from '../../../sim/engine/index.ts'
import { drawsFor } from '../../../sim/population/index.ts'
import { WANT_ALL } from '../../../sim/queries/index.ts'
import { CYCLE_MS } from '../../../sim/scenario/cycles.ts'
import { DiscoveryRun } from '../../../sim/scenario/discovery-run.ts'
import { churn } from '../../../sim/scenario/selection.ts'
import { readSettings } from '../../../sim/settings.ts'

test('a question whose asker has crashed is not waited for', async () => {
  const size = { seed: 1, nodesCount: 20 }
  const { settings, network } = readSettings(churn, { start: 'established', queries: '1' }, size)
  const simulation = new Simulation({ seed: 1, ...network })
  const stage = { simulation, ...size, settings, samples: drawsFor(1, 'story'), progress: () => {} }
  const { questions, grid } = await DiscoveryRun.begin(stage)
  const askedCount = 200
  for (let count = 0; count < askedCount; count++)
    questions.ask({ ...settings.questions![0]!, where: 'true', isMatch: () => true, count: WANT_ALL }, 1)
  await simulation.run(CYCLE_MS)
  grid.kill(0.9)
  const killedMs = simulation.nowMs
  await questions.finish()
  expect(questions.lostCount).toBeGreaterThan(0)
  expect(questions.lostCount + questions.outcomes.length).toBe(askedCount)
  expect(simulation.nowMs - killedMs).toBeLessThan(CYCLE_MS)
})
