// Measures how long a revocation takes to reach 99% of a simulated grid, in anti-entropy rounds of 10 s.
//
// Target: 10 rounds. The roster holds only the statements of the experiment, so that 10,000 copies fit in memory.

import { revocationOf, ROSTER_ROUND_MS } from '../overlay/index.ts'
import { RosterGrid } from '../sim/roster/index.ts'
import { header, quick } from './support/report.ts'

const NODES_COUNT = quick ? 200 : 10_000
const DIALS_COUNT = 4
const TARGET_ROUNDS = 10
const STEP_MS = 100

header('How fast does a revocation spread?', { nodes: NODES_COUNT, dialsPerNode: DIALS_COUNT, seed: 1 })
for (const lossShare of [0, 0.2, 0.5]) {
  const grid = await RosterGrid.start({ seed: 1, nodesCount: NODES_COUNT, dialsCount: DIALS_COUNT, lossShare: 0 })
  const { simulation, rosters } = grid
  const target = grid.ids[1]!
  await grid.append(0, grid.admissionOf(1), grid.signer(0))
  await simulation.run(ROSTER_ROUND_MS)
  simulation.network.lossShare = lossShare
  await grid.append(0, revocationOf(rosters[0]!.view, [target]), grid.founder)
  let ms = 0
  for (; rosters.filter(({ view }) => view.revocations.has(target)).length < 0.99 * NODES_COUNT; ms += STEP_MS) {
    if (ms > 10 * TARGET_ROUNDS * ROSTER_ROUND_MS) throw new Error('the revocation did not spread')
    await simulation.run(STEP_MS)
  }
  const rounds = ms / ROSTER_ROUND_MS
  console.log(
    `  ${100 * lossShare}% of messages lost: ${ms / 1000} s, ${rounds} rounds, ratio ${(rounds / TARGET_ROUNDS).toFixed(3)}`,
  )
}
