import { expect, test } from 'vitest'
import { StaleJobs } from '../../../../aem/service/api/index.ts'
import { JobGrid } from '../../protocol/job-grid.ts'

/** Runs a job on two machines, and returns its status as a third one computes it from a copy of the log. */
async function runningJob(fields: object): Promise<(states: readonly (string | undefined)[]) => Promise<string>> {
  const grid = new JobGrid({ seed: 1, machineCount: 2, cores: 1 })
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  const id = grid.submit(origin, { run: 'exit 0 after 600000', ...fields })
  await grid.sim.run(20_000)
  const log = { jobs: () => [id], log: () => grid.logOf(id) }
  return async (states) => {
    const get = (node: string): object | undefined => {
      const state = states[grid.ids.indexOf(node)]
      return state === undefined ? undefined : { name: node, state, attributes: {} }
    }
    const stale = new StaleJobs({
      nodes: { get },
      launcher: {},
      agent: { knownUnits: () => [], unit: () => undefined },
      logGroups: { stored: async () => [{ origin, log }] },
      cancellations: { of: () => undefined },
    } as never)
    return (await stale.list(new Set([origin]))).jobs[0]!.status.status
  }
}

test('an array without a controller is out of contact if all of its running elements are', async () => {
  const statusWith = await runningJob({ array: '1-4' })
  expect(await statusWith(['dead', 'dead'])).toBe('running, out of contact')
  expect(await statusWith(['dead', 'alive'])).toBe('running')
})

test.each([{ nodes: 2 }, { array: '1-4' }])('%o is out of contact until its nodes are heard from', async (fields) => {
  const statusWith = await runningJob(fields)
  expect(await statusWith([])).toBe('running, out of contact')
  expect(await statusWith(['alive', 'alive'])).toBe('running')
})
