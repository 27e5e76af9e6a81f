import { describe, expect, test } from 'vitest'
import type { JobId } from '../../../../aem/protocol/index.ts'
import { seededRng } from '../../../../overlay/index.ts'
import { userId, type ResultBugs } from '../../../../sim/jobs/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { CustodyGrid } from './custody-grid.ts'

const NODES_COUNT = 7
const STEPS_COUNT = 60
/** The machines that may read each kind of job, which is submitted at n0. */
const KINDS = [
  { fields: {}, permitted: [0, 1, 2, 3, 4, 5, 6] },
  { fields: { where: 'Odd' }, permitted: [0, 1, 3, 5] },
  { fields: { where: 'Odd', array: '1-8' }, permitted: [0, 1, 3, 5] },
  { fields: { nodes: 2 }, permitted: [0, 1, 2, 3, 4, 5, 6] },
]

/** Runs jobs while daemons crash, disks fill, the network splits, one machine leaves and one is destroyed. */
async function play(seed: number, bugs: ResultBugs = {}): Promise<void> {
  const grid = new CustodyGrid({ seed, nodesCount: NODES_COUNT, bugs, isLossy: true })
  const [{ sim, nodes, results }, rng] = [grid, seededRng(seed)]
  const permitted = new Map<JobId, number[]>()
  const unitsOnDisks = (): [number, string][] =>
    [...results.disks].flatMap(([id, disk]) =>
      [...disk.keys()].map((unitId): [number, string] => [grid.indexOf(id), unitId]),
    )
  sim.invariant('no node deletes the last copy', () => results.lastCopyDeleted, { everyMs: 1_000 })
  sim.invariant(
    'results are only on permitted nodes',
    () =>
      unitsOnDisks()
        .find(([at, unitId]) => permitted.get(unitId.slice(0, 26))?.includes(at) === false)
        ?.join(' '),
    { everyMs: 5_000 },
  )
  const ignore = (): void => {}
  const isGone = (index: number): boolean => nodes.removed.has(grid.id(index))
  const leave = async (index: number): Promise<void> => {
    nodes.leaving.add(grid.id(index))
    const isEmpty = await grid.shedAll(index, { copiesCount: 2, isLeaving: true })
    if (isEmpty && results.disks.get(grid.id(index))!.size === 0) grid.remove(index)
    nodes.leaving.delete(grid.id(index))
  }
  await grid.run(0, {})
  for (let step = 0; step < STEPS_COUNT; step++) {
    const { fields, permitted: allowed } = KINDS[rng.below(KINDS.length)]!
    const [index, other, fault] = [rng.below(NODES_COUNT), rng.below(NODES_COUNT), rng.below(10)]
    sim.act(0, () => {
      const description = { run: `exit 0 in ${100 + rng.below(3_000)}`, retry: { 'node-loss': 20 }, ...fields }
      nodes.submitOnce(grid.id(0), description, userId(1)).then((id) => permitted.set(id, allowed), ignore)
      if (step === STEPS_COUNT / 3 && grid.isUp(6)) leave(6).catch(ignore)
      if (step === (2 * STEPS_COUNT) / 3) grid.remove(5)
      if (!grid.isUp(index) || nodes.leaving.has(grid.id(index))) return
      if (fault < 2) {
        grid.crash(index)
        sim.act(rng.below(30_000), () => void (isGone(index) || grid.restart(index)))
      } else if (fault < 3) {
        sim.network.partition([[grid.id(index)]])
        sim.act(rng.below(20_000), () => sim.network.heal())
      } else if (fault < 5) results.roomCounts.set(grid.id(index), rng.below(20))
      else for (const one of new Set([index, other])) if (grid.isUp(one)) grid.shedAll(one).catch(ignore)
    })
    await sim.run(1_000 + rng.below(8_000))
  }
  results.roomCounts.clear()
  nodes.leaving.clear()
  await sim.run(30 * 60_000)
  sim.require('no internal error occurs', nodes.internalError === undefined, nodes.internalError ?? '')

  let checkedCount = 0
  for (const [id, allowed] of permitted) {
    const status = grid.wantedOf(id).length > 0 ? grid.statusOf(id) : undefined
    const counts = { lostCount: 0, singleCount: 0 }
    for (const unitId of grid.wantedOf(id)) {
      const holders = grid.holdersOf(unitId)
      const worker = grid.indexOf(
        [...results.disks.values()].find((disk) => disk.has(unitId))?.get(unitId)!.worker ?? '',
      )
      // A worker that has deleted its results takes no backup of them.
      const couldTake = allowed.filter((at) => !isGone(at) && at !== worker && !holders.includes(at))
      const isRepaired = holders.length !== 1 || couldTake.length === 0
      sim.require('results get a second holder', isRepaired, `${unitId} is only on n${holders[0]}`)
      counts.lostCount += Number(holders.length === 0)
      counts.singleCount += Number(holders.length === 1)
      checkedCount++
    }
    const isTrue = !status || (status.lostCount === counts.lostCount && status.singleCount >= counts.singleCount)
    sim.require(
      'the status is true',
      isTrue,
      `${id} shows ${JSON.stringify(status)}, and has ${JSON.stringify(counts)}`,
    )
  }
  expect(checkedCount).toBeGreaterThan(STEPS_COUNT)
}

test.for(seedsFrom(1, 4, 100))('custody keeps its invariants under faults, seed %i', SLOW, (seed) => play(seed))

describe('each invariant detects a planted bug', SLOW, () => {
  test.for<[string, ResultBugs]>([
    ['no node deletes the last copy', { deletesUnreleased: true }],
    ['no node deletes the last copy', { confirmsAnything: true }],
    ['results get a second holder', { dropsBackups: true }],
  ])('%s: %j', async ([invariant, bugs]) => {
    const ignores = (thrown: Error): boolean => !thrown.message.includes(invariant)
    await expect(searchSeeds((seed) => play(seed, bugs), { last: 10, ignores })).rejects.toThrow(invariant)
  })
})
