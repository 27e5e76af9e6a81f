import { shuffle } from '../../../overlay/env/index.ts'
import { DiscoveryRun, RECOVERY_CYCLES } from './discovery-run.ts'
import { measureRecovery } from './recovery.ts'
import type { Scenario } from '../scenario.ts'
import { SELECTION_SETTINGS, startDiscovery } from './selection.ts'

/**
 * Disconnects some nodes one by one, then reconnects them in a different order. The shifting partitions find bugs that
 * a single clean failure does not. This is FoundationDB's "swizzle-clogging" (Zhou et al., "FoundationDB: A Distributed
 * Unbundled Transactional Key Value Store", SIGMOD 2021, section 4).
 */
export const swizzle: Scenario = {
  name: 'swizzle',
  summary: 'a third of the nodes are disconnected one by one, then reconnected in a different order',
  nodes: { min: 6, max: 20_000, default: 100 },
  settings: { ...SELECTION_SETTINGS, want: 'all', cycles: '60' },

  async play(context) {
    const { simulation, settings } = context
    const run = await startDiscovery(context)
    const stopping = run.grid.draw(Math.floor(run.grid.upCount * STOPPED_SHARE))
    const reviving = shuffle([...stopping], simulation.rng)
    const phaseCycles = Math.max(1, Math.floor(settings.cycles! / 4))
    const stopped = new Set<number>()
    const applyPartition = (): void => simulation.network.partition([...stopped].map((index) => [run.grid.idAt(index)]))
    await run.play({
      onStart(cycle) {
        const [stopEnd, reviveEnd] = [cycle, cycle - phaseCycles].map((passed) =>
          Math.ceil((stopping.length * Math.max(0, passed)) / phaseCycles),
        ) as [number, number]
        for (const index of stopping.slice(0, stopEnd)) if (cycle <= phaseCycles) stopped.add(index)
        for (const index of reviving.slice(0, reviveEnd)) stopped.delete(index)
        applyPartition()
        if (cycle === phaseCycles) context.progress(`${stopped.size} nodes are cut off`)
        if (cycle === 2 * phaseCycles) context.progress('all nodes are reconnected')
      },
    })
    const healedCycle = 2 * phaseCycles
    if (run instanceof DiscoveryRun && settings.cycles! >= healedCycle + RECOVERY_CYCLES) run.requireConnected()
    return {
      swizzle: { stoppedCount: stopping.length, healedCycle, ...measureRecovery(context, run, healedCycle) },
      ...run.sections,
    }
  },
}

const STOPPED_SHARE = 1 / 3
