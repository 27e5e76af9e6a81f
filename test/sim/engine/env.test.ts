import { decode, encode } from '../../../node/codec/index.ts'
import { Simulation, type SimulationOptions } from '../../../sim/engine/index.ts'
import { envSuite, type EnvHarness } from '../../suite/env.ts'

const VIRTUAL_BOUND_MS = 120_000

envSuite('the simulator, strict', async () => simulatedHarness({ seed: 1, codecMode: 'strict' }))
envSuite('the simulator, through the codec', async () => simulatedHarness({ seed: 2, codecMode: { encode, decode } }))
envSuite('the simulator, on a network that duplicates and delays', async () =>
  simulatedHarness({ seed: 3, codecMode: { encode, decode }, duplicateShare: 0.3 }),
)

function simulatedHarness(options: SimulationOptions): EnvHarness {
  const simulation = new Simulation(options)
  return {
    addNode: async (mount) => {
      const id = simulation.addNode({ mount })
      return { id, crash: async () => simulation.crash(id), stop: async () => simulation.stop(id) }
    },
    unknownPeer: () => simulation.drawId(),
    advance: (ms) => simulation.run(ms),
    until: async (done) => {
      if (!(await simulation.until(done, VIRTUAL_BOUND_MS)))
        throw new Error(`the condition did not hold within ${VIRTUAL_BOUND_MS} ms of virtual time`)
    },
    close: async () => {},
  }
}
