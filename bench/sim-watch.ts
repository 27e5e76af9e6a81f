// Measures the messages of a standing query, and how soon it reports changes, in a simulated grid of several cells.
//
// The baseline repeats the search every 2 s, as `watch roost find` would.

import { Abort, liveWire, questionWire, type PeerId } from '../overlay/index.ts'
import { Simulation } from '../sim/engine/index.ts'
import { syntheticPopulation } from '../sim/population/index.ts'
import { DiscoveryGrid } from '../sim/scenario/grids/discovery-grid.ts'
import type { ScenarioContext } from '../sim/scenario/index.ts'
import { establish } from '../sim/scenario/phases/established.ts'
import { header, quick } from './support/report.ts'

const NODES_COUNT = quick ? 100 : 2_000
const RUN_MS = 150_000
const REPEAT_MS = 2_000
const CHANGES_COUNT = 10

header('What does a standing query cost?', { nodes: NODES_COUNT, seconds: RUN_MS / 1_000, seed: 1 })
const simulation = new Simulation({ seed: 1, replay: 'node bench/sim-watch.ts' })
const busy = new Set<PeerId>()
const grid = new DiscoveryGrid(simulation, {
  population: syntheticPopulation(1),
  onStart: (_, discovery, { self }) => discovery.offer('bench', () => ({ FreeCores: busy.has(self) ? 0 : 1 })),
})
await establish({ simulation, progress: () => {} } as unknown as ScenarioContext, grid, NODES_COUNT)
await simulation.run(10_000)
const sent = (ids = [liveWire.id, questionWire.id]): number =>
  ids.reduce((sum, id) => sum + (simulation.traffic().get(id)?.messages ?? 0), 0)
const sentInAll = (): number => sent([...simulation.traffic().keys()])

for (const where of ['Gpus >= 2 && FreeCores > 0', 'FreeCores > 0']) {
  const signal = new Abort()
  const matches = new Set<PeerId>()
  const delaysMs = { changed: [] as number[], down: [] as number[] }
  let changedAtMs = 0
  const before = sent()
  simulation.act(
    0,
    () =>
      void grid.discoveryAt(0).watchQuery!(where, {
        signal,
        onEvent: (event) => {
          if (event.type === 'match' && event.id !== grid.idAt(0)) matches.add(event.id)
          if (event.type === 'unmatch') delaysMs[event.reason].push(simulation.nowMs - changedAtMs)
        },
      }),
  )
  await simulation.run(20_000)
  const [started, startedInAll] = [sent(), sentInAll()]
  changedAtMs = simulation.nowMs
  const victims = [...matches].sort().slice(0, 2 * CHANGES_COUNT)
  victims.forEach((id, index) => (index % 2 === 0 ? busy.add(id) : grid.crash(grid.indexOf(id))))
  await simulation.run(RUN_MS)
  const count = sent() - started
  const baseline = (2 * matches.size * RUN_MS) / REPEAT_MS
  console.log(
    `  ${where}: ${matches.size} matches, ${started - before} messages to start, then ${((1_000 * count) / RUN_MS).toFixed(1)} per second`,
  )
  console.log(
    `    ${((100 * count) / (sentInAll() - startedInAll)).toFixed(2)}% of the grid's messages, ratio to repeating ${(count / baseline).toFixed(3)}`,
  )
  for (const [reason, list] of Object.entries(delaysMs))
    console.log(
      `    ${reason}: ${list.length} of ${victims.length / 2} reported, median ${((list[list.length >> 1] ?? NaN) / 1_000).toFixed(1)} s, last ${((list.at(-1) ?? NaN) / 1_000).toFixed(1)} s`,
    )
  signal.abort()
}
