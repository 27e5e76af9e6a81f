import { DiscoveryRun, RECOVERY_CYCLES } from './discovery-run.ts'
import { measureRecovery } from './recovery.ts'
import type { Scenario } from '../scenario.ts'
import { SELECTION_SETTINGS, startDiscovery } from './selection.ts'

/** A small grid grows to 20 times its size in an instant. */
export const flashCrowd: Scenario = {
  name: 'flash-crowd',
  summary: '95% of the nodes join at once; measures how soon queries find them',
  nodes: { min: 20, max: 100_000, default: 400 },
  settings: { ...SELECTION_SETTINGS, want: 'all', cycles: '30' },

  async play(context) {
    const { nodesCount, settings } = context
    const firstCount = Math.max(FIRST_COUNT_MIN, Math.floor(nodesCount / CROWD_FACTOR))
    const run = await startDiscovery(context, firstCount)
    await run.play({
      onStart(cycle) {
        if (cycle !== 1) return
        while (run.grid.nodesCount < nodesCount) run.grid.add()
        context.progress(`${nodesCount - firstCount} nodes join at once`)
      },
    })
    if (run instanceof DiscoveryRun && settings.cycles! >= RECOVERY_CYCLES) run.requireConnected()
    return {
      'flash-crowd': { firstCount, crowdCount: nodesCount - firstCount, ...measureRecovery(context, run, 1) },
      ...run.sections,
    }
  },
}

const CROWD_FACTOR = 20
const FIRST_COUNT_MIN = 2
