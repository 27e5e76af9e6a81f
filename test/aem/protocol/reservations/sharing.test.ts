// @module-tag slow
import { expect, test } from 'vitest'
import { BOB, CAROL, QuotaGrid } from '../quota/quota-grid.ts'

const COURSE = { inMs: 0, forMs: 7_200_000, cores: 4, allow: ['group:physics'] }

test("a job in a shared reservation counts against its owner's quota, and only once against a common one", async () => {
  const lab = await QuotaGrid.start({ cores: 1 }, { portsOf: () => ({ groupsOf: () => ['physics'] }) })
  await lab.quotas.set({ group: 'physics' }, { cores: 4 })
  const reservation = lab.grid.reserve(lab.grid.ids[0]!, COURSE, { user: CAROL })
  await lab.wait(10)
  const jobs = [
    await lab.submit(900, { reservation }),
    await lab.submit(10, { reservation }),
    await lab.submit(10, { reservation }, { user: CAROL }),
  ]
  await lab.wait(30)
  expect(lab.states(...jobs)).toEqual(['running', 'queued', 'done'])
  expect(lab.grid.view(jobs[1]!)!.reason).toContain('quota')
  await lab.wait(1_000)
  expect(lab.states(...jobs)).toEqual(['done', 'done', 'done'])
  // Waiting for quota must not use up the job's attempts.
  expect(lab.grid.view(jobs[1]!)!.attempt).toBeLessThan(10)
})

test('a worker admits a job to a shared reservation by its own roster', async () => {
  let workersGroups: string[] = []
  const lab: QuotaGrid = await QuotaGrid.start(undefined, {
    wrapPorts: ({ self }) => ({ groupsOf: () => (self === lab.grid.ids[0] ? ['physics'] : workersGroups) }),
  })
  const reservation = lab.grid.reserve(lab.grid.ids[0]!, { ...COURSE, nodes: 3 }, { user: CAROL })
  await lab.wait(10)
  const job = await lab.submit(5, { reservation, nodes: 3 })
  await lab.wait(20)
  expect(lab.coreSeconds(BOB)).toBe(0)
  workersGroups = ['physics']
  await lab.wait(60)
  expect(lab.states(job)).toEqual(['done'])
})
