import { expect, test } from 'vitest'
import type { JobView } from '../../../../aem/protocol/index.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { ALWAYS } from '../../../../sim/jobs/index.ts'
import { JobGrid } from '../job-grid.ts'

const LEASE_MS = 20_000

/** Starts a job with tasks on three of five nodes. */
async function started(job: Readonly<Record<string, Plain>>, agent = {}) {
  const grid = new JobGrid({ seed: 3, machineCount: 5, cores: 4, leaseMs: LEASE_MS, agent })
  for (const [name, check] of Object.entries(ALWAYS)) grid.sim.invariant(name, () => check(grid), { everyMs: 500 })
  const origin = grid.ids[0]!
  await grid.sim.run(100)
  const id = grid.submit(origin, { run: 'exit 0 in 400000', nodes: 3, tasks: 3, ...job })
  await grid.sim.until(() => grid.view(id)?.units.every(({ state }) => state === 'running') === true, 60_000)
  const ended = async (): Promise<JobView> => {
    await grid.sim.until(() => grid.view(id)?.endedAtMs !== undefined, 2_000_000)
    return grid.view(id)!
  }
  const holder = grid.view(id)!.units.findLast(({ node }) => node !== origin)!.node!
  return { grid, id, origin, holder, ended }
}

test.each([0, 3])('the other units end with the command, whose status %i is that of the job', async (code) => {
  const { ended } = await started({ run: `exit ${code} in 5000` })
  const view = await ended()
  expect(view).toMatchObject({ state: code === 0 ? 'done' : 'failed', exitCode: code })
  expect(view.units.map(({ state }) => state)).toEqual(['exited', 'exited', 'exited'])
})

test('a cancelled command keeps its lease and its other units for a grace period longer than the lease', async () => {
  const { grid, id, origin, ended } = await started({ grace: '2m' })
  grid.cancel(id, origin)
  await grid.sim.run(5 * LEASE_MS)
  expect(grid.view(id)!.units.map(({ state }) => state)).toEqual(['running', 'running', 'running'])
  expect((await ended()).units[0]!.exit).toEqual({ kind: 'signalled', signal: 'KILL' })
})

test.each([
  [1, 'done'],
  [0, 'lost'],
])('losing another node stops the command; with %i retries the job ends as %s', async (retries, state) => {
  // A job without retries would otherwise wait for its node.
  const agent = retries === 0 ? { frozenMsMax: 0 } : {}
  const { grid, id, holder, ended } = await started({ grace: '2m', retry: { 'node-loss': retries } }, agent)
  grid.partition([[holder]])
  expect(await ended()).toMatchObject({ state, retried: { nodeLoss: retries } })
  expect(grid.logOf(id)!.find(({ type }) => type === 'unit-exited')).toMatchObject({
    unit: 0,
    exit: { signal: 'KILL' },
  })
})
