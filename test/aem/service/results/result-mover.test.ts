import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { unitSetOf } from '../../../../aem/protocol/index.ts'
import { ResultMover } from '../../../../aem/service/results/result-mover.ts'
import { RoostError } from '../../../../overlay/index.ts'

const JOB = 'a'.repeat(26)
const held = { lot: { jobId: JOB, worker: 'self' }, units: unitSetOf([`${JOB}.1.0`]), owner: 'ada' }
const named = [expect.stringContaining(`only copy of results of ${JOB}`)]

/** A node with one finished unit. The log releases it unless `isRefused`, and the nodes in `holders` confirm a copy. */
function setUp() {
  const grid = {
    isRefused: false,
    holders: [] as string[],
    running: [] as object[],
    asked: [] as number[],
    notedCount: 0,
  }
  const answer = () => (grid.isRefused ? { ...held, failure: new RoostError('DISK_FULL', 'no room') } : { units: {} })
  const keeper = {
    async shed(_lot, _units, { copiesCount = 1 } = {}) {
      grid.asked.push(copiesCount)
      return answer()
    },
    listOnlyCopies: async () => answer(),
    listUnconfirmed: async (_lot, units, nodes) => (nodes.some((id) => grid.holders.includes(id)) ? {} : units),
    note: () => grid.notedCount++,
  }
  const mover = new ResultMover({
    host: { self: 'self', nodes: { list: () => [{ id: 'other' }] } },
    agent: { running: () => grid.running },
    own: { list: async () => [held], lotsOf: () => [held], unitsIn: () => [] },
    backups: { list: async () => [] },
    keeper: () => keeper,
  } as never)
  const move = async (): Promise<readonly string[]> => {
    while ((await mover.move({ isDryRun: false })).pendingCount > 0) await setImmediate()
    return (await mover.move({ isDryRun: false })).losses
  }
  return { grid, mover, move }
}

test('second copies wait until no unit is left that needs room for its first', async () => {
  const { grid, move } = setUp()
  grid.running = [{ order: {} }]
  expect([await move(), grid.asked]).toEqual([[], [1]])
  grid.running = []
  expect([await move(), grid.asked]).toEqual([[], [1, 2]])
})

test('a node that stays after all reports its results again', async () => {
  const { grid, mover, move } = setUp()
  await move()
  expect([(await mover.move({ isDryRun: true })).pendingCount, grid.notedCount]).toEqual([1, 1])
})

test('results that the log does not release block a departure, unless another node confirms its copy', async () => {
  const { grid, mover, move } = setUp()
  grid.isRefused = true
  expect(await move()).toEqual([expect.stringContaining(`${JOB} (no room)`)])
  grid.holders = ['other']
  await mover.move({ isDryRun: true })
  expect(await move()).toEqual([])
  await expect(mover.handOver(`${JOB}.1.0`)).rejects.toMatchObject({ code: 'DISK_FULL' })
})

test('a revocation names the results that no remaining node has, unless their owner is revoked too', async () => {
  const { grid, mover } = setUp()
  const lostWith = (...revoked: string[]) => mover.describeOnlyCopies(new Set(['self', ...revoked]))
  expect(await lostWith()).toEqual([])
  grid.isRefused = true
  expect([await lostWith(), await lostWith('ada')]).toEqual([named, []])
  grid.holders = ['other']
  expect([await lostWith(), await lostWith('other')]).toEqual([[], named])
})
