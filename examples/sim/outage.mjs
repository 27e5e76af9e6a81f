// A scenario with a correlated failure: all machines with at least 16 cores lose power for four cycles.
//   roost sim run ./outage.mjs --protocol xtreemos
import { defineScenario, DISCOVERY_SETTINGS, startDiscovery } from 'roost-grid/sim'

export default defineScenario({
  name: 'outage',
  summary: 'the large machines fail together and return',
  nodes: { min: 10, max: 10_000, default: 200 },
  settings: { ...DISCOVERY_SETTINGS, population: 'synthetic', want: 'all', cycles: '12' },
  async play(context) {
    const run = await startDiscovery(context)
    const large = run.grid.up.filter((index) => run.grid.attributesAt(index).Cores >= 16)
    await run.play({
      onStart(cycle) {
        if (cycle === 2) for (const index of large) run.grid.crash(index)
        if (cycle === 6) for (const index of large) run.grid.restart(index)
      },
    })
    return { outage: { failedMachines: large.length }, ...run.sections }
  },
})
