import { describe, expect, test } from 'vitest'
import { play, type PlayOptions } from '../../../sim/play.ts'
import { queryOf } from '../../../sim/queries/index.ts'
import { DiscoveryRun } from '../../../sim/scenario/overlay/discovery-run.ts'
import { SCENARIOS, type Scenario } from '../../../sim/scenario/index.ts'
import type { ScenarioContext } from '../../../sim/scenario/scenario.ts'

const selection = SCENARIOS.get('selection')!

/** Runs the selection scenario with a planted fault. */
async function playWith(
  planted: (context: ScenarioContext) => Promise<unknown>,
  given: PlayOptions['given'] = {},
): Promise<unknown> {
  const scenario: Scenario = {
    ...selection,
    async play(context) {
      await planted(context)
      return {}
    },
  }
  const all = { cycles: '1', queries: '2', share: '0.5', ...given }
  return await play(scenario, { nodesCount: 8, seed: 1, codecMode: 'plain', given: all, progress: () => {} })
}

describe('a violated invariant ends the run and reports the replay command', () => {
  const violation = (invariant: string): object =>
    expect.objectContaining({
      code: 'SIMULATION_VIOLATION',
      exitCode: 1,
      hint: expect.stringContaining('replay: roost sim run selection --nodes 8 --seed 1'),
      data: expect.objectContaining({ invariant, seed: 1 }),
    })

  test('a result that does not match its query', async () => {
    const wrong = { ...queryOf('true', 5), isMatch: () => false }
    const played = playWith(async (context) => {
      const run = await DiscoveryRun.begin({ ...context, settings: { ...context.settings, queries: [wrong] } })
      await run.play()
    })
    await expect(played).rejects.toEqual(violation('query results are live and match'))
  })

  test('a query that throws', async () => {
    const impossible = { ...queryOf('true', 5), count: -1 }
    const played = playWith(async (context) => {
      const run = await DiscoveryRun.begin({ ...context, settings: { ...context.settings, queries: [impossible] } })
      await run.play()
    })
    await expect(played).rejects.toEqual(violation('queries on live nodes do not fail'))
  })

  test('a partition that never heals', async () => {
    const played = playWith(
      async (context) => {
        const run = await DiscoveryRun.begin(context)
        const half = run.grid.up.slice(0, 4).map((index) => run.grid.idAt(index))
        context.simulation.network.partition([half])
        await run.play()
        run.requireConnected()
      },
      { cycles: '14' },
    )
    await expect(played).rejects.toEqual(violation('the grid is connected'))
  })
})
