// @module-tag slow
import { afterEach, expect, test, vi } from 'vitest'
import { GrantChannel } from '../../../../aem/protocol/quota/index.ts'
import { Quotas, shuffle } from '../../../../overlay/index.ts'
import { ComputeBook } from '../../../../overlay/quota/compute-book.ts'
import { CoreTime } from '../../../../overlay/quota/core-time.ts'
import { gpu } from '../../../support/gpus.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { BOB, CAROL, QuotaGrid } from './quota-grid.ts'
import { searchSeeds } from '../../../support/planted-bugs.ts'

const CORE_SECONDS = 540
/** A shim may take 15 s to stop each of carol's 3 cores after its daemon has died. */
const OVERRUN_CORE_SECONDS = 3 * 15

afterEach(() => void vi.restoreAllMocks())

/** Runs jobs through partitions and crashes that outlast a grant, and compares the real processes with the limits. */
async function simulate(seed: number): Promise<void> {
  const lab = await QuotaGrid.start(
    { cores: 5, gpus: 2 },
    { seed, machineCount: 5, gpus: [gpu(0)], lossShare: 0.01, duplicateShare: 0.01, leaseMs: 600_000 },
  )
  const { grid, quotas } = lab
  const { sim } = grid
  const { rng } = sim
  await quotas.set({ member: CAROL }, { cores: 3, coreHours: CORE_SECONDS / 3_600 })
  await quotas.set({ group: 'physics' }, { cores: 7 })
  const cores = (...owners: string[]): number => lab.running(...owners).reduce((sum, unit) => sum + unit.cores, 0)
  const atMost = (name: string, limit: number, read: () => number): void =>
    sim.invariant(`never oversold: ${name}`, () => (read() > limit ? `${read()} of ${limit}` : undefined), {
      everyMs: 100,
    })
  atMost("bob's cores", 5, () => cores(BOB))
  atMost("carol's cores", 3, () => cores(CAROL))
  atMost("the group's cores", 7, () => cores(BOB, CAROL))
  atMost('GPUs', 2, () => lab.running(BOB).flatMap(({ devices = [] }) => devices).length)
  atMost('core-hours', CORE_SECONDS + OVERRUN_CORE_SECONDS, () => lab.coreSeconds(CAROL))

  for (let round = 0; round < 6; round++) {
    const submit = async (): Promise<void> => {
      for (const user of [CAROL, BOB, BOB, BOB]) {
        const fields = [{}, { cores: 2 }, { nodes: 2 }, { array: '1-3' }, { gpus: 1 }][rng.below(5)]!
        await lab.submit([5, 40, 400][rng.below(3)]!, fields, { user, at: rng.below(5) })
      }
    }
    await submit()
    const nodes = shuffle(grid.ids, rng)
    if (round % 2 === 0) grid.partition([nodes.slice(0, 2), nodes.slice(2)])
    for (const node of shuffle(grid.ids, rng).slice(0, round % 3))
      grid[rng.below(3) === 0 ? 'powerLoss' : 'crash'](node)
    await submit()
    await lab.wait(round < 2 ? 230 : rng.below(40))
    grid.heal()
    for (const node of nodes) grid.restart(node)
    await lab.wait(10)
  }
  sim.require('progress', lab.coreSeconds(BOB) > 500, 'too little ran to show anything')
  // A cancellation can fail on a faulty disk.
  for (let tries = 0; tries < 6; tries++) {
    for (const service of grid.services.values()) sim.act(0, () => void service.cancelJobsOf(() => 0).catch(() => {}))
    await lab.wait(10)
  }
  for (const member of [BOB, CAROL]) {
    const use = await quotas.use(member)
    sim.require('no leak', use.cores + use.gpus + use.prepaid === 0, JSON.stringify(use))
  }
}

test.each(seedsFrom(1, 2, 100))('quotas are never oversold and never leak: seed %i', async (seed) => {
  await expect(simulate(seed)).resolves.toBeUndefined()
})

test('short elements share grants, keep to the quota, and let other jobs have it', async () => {
  const lab = await QuotaGrid.start({ cores: 3, coreHours: 10 }, { seed: 1, machineCount: 3 })
  const { grid, quotas } = lab
  const machines = [...grid.machines.values()]
  for (const machine of machines) machine.diskFaultShare = 0
  grid.sim.invariant('never oversold', () => (lab.running(BOB).length > 3 ? 'over 3 cores' : undefined), {
    everyMs: 20,
  })
  const array = await lab.submit(
    0,
    { run: 'exit 0 in 100, every 150 exit 0 in 4000', array: '1-700' },
    { user: BOB, at: 0 },
  )
  await lab.wait(6)
  const other = await lab.submit(1, {}, { user: BOB, at: 1 })
  await lab.wait(14)
  expect([grid.view(array)?.state, grid.view(other)?.state]).toEqual(['running', 'done'])
  await lab.wait(40)
  expect(grid.view(array)?.state).toBe('done')
  expect(machines.reduce((sum, { unitLogs }) => sum + unitLogs.size, 0)).toBeLessThan(200)
  expect(await quotas.use(BOB)).toMatchObject({ cores: 0, prepaid: 0 })
})

const { execute, read } = Quotas.prototype
const { expire } = ComputeBook.prototype
const { remove } = GrantChannel.prototype

const BUGS: readonly (readonly [string, RegExp, () => unknown])[] = [
  [
    'nodes that are cut off from the ledger grant by themselves',
    /never oversold/,
    () => {
      vi.spyOn(Quotas.prototype, 'read').mockImplementation(function (this: Quotas, query) {
        return read.call(this, query).catch(() => ({ type: 'check' }))
      })
      vi.spyOn(Quotas.prototype, 'execute').mockImplementation(function (this: Quotas, command) {
        const sent = execute.call(this, command)
        return command.type === 'compute'
          ? sent.catch(() => ({ type: 'compute', grants: command.claims.map(() => ({ type: 'granted' })) }))
          : sent
      })
    },
  ],
  [
    'the ledger frees a grant before its lease ends',
    /never oversold/,
    () =>
      vi.spyOn(ComputeBook.prototype, 'expire').mockImplementation(function (this: ComputeBook, command, groupMs) {
        expire.call(this, command, groupMs + 130_000)
      }),
  ],
  [
    'core time is granted without checking what is left',
    /never oversold: core-hours/,
    () =>
      vi.spyOn(CoreTime.prototype, 'affordable').mockImplementation((_accounts, _cores, { untilMs }) => ({ untilMs })),
  ],
  [
    'workers do not return grants',
    /no leak/,
    () =>
      vi.spyOn(GrantChannel.prototype, 'remove').mockImplementation(function (this: GrantChannel, id) {
        remove.call(this, id)
      }),
  ],
]

test.each(BUGS)('detects the planted bug: %s', async (_name, violation, plant) => {
  plant()
  await expect(searchSeeds(simulate, { last: 20 })).rejects.toThrow(violation)
})
