import { shuffle } from '../../../overlay/env/index.ts'
import { DiscoveryRun, RECOVERY_CYCLES } from './discovery-run.ts'
import { measureRecovery } from './recovery.ts'
import type { Scenario } from '../scenario.ts'
import { SELECTION_SETTINGS, startDiscovery } from './selection.ts'

/** The network splits into two halves and heals. Measures whether and how soon the halves find each other again. */
export const partition: Scenario = {
  name: 'partition',
  summary: 'the network splits in two and heals; checks that the halves merge again',
  nodes: { min: 8, max: 100_000, default: 200 },
  settings: { ...SELECTION_SETTINGS, want: 'all', cycles: '60' },

  async play(context) {
    const { simulation, settings } = context
    const run = await startDiscovery(context)
    const splitCycle = 1 + Math.floor(settings.cycles! / 6)
    const healCycle = Math.max(splitCycle + 1, Math.floor(settings.cycles! / 2))
    await run.play({
      onStart(cycle) {
        if (cycle === splitCycle) {
          const half = shuffle([...run.grid.up], simulation.rng).slice(0, run.grid.upCount >> 1)
          simulation.network.partition([half.map((index) => run.grid.idAt(index))])
          context.progress(`split into ${half.length} and ${run.grid.upCount - half.length}`)
        } else if (cycle === healCycle) {
          simulation.network.heal()
          context.progress('healed')
        }
      },
    })
    if (run instanceof DiscoveryRun && settings.cycles! >= healCycle + RECOVERY_CYCLES) run.requireConnected()
    return {
      partition: { splitCycle, healCycle, ...measureRecovery(context, run, healCycle) },
      ...run.sections,
    }
  },
}
