import { expect, test } from 'vitest'
import { INITIAL_CURSOR, noticesIn, readDescription, resumeOf, type JobFields } from '../../../../aem/protocol/index.ts'
import { SLOW } from '../../../support/long-test.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { faultyGrid, runFaults } from '../faults.ts'
import { JobGrid, type Bugs } from '../job-grid.ts'

/** Starts a job of 200 s on machines other than its origin. */
async function start(fields: JobFields, element = '') {
  const grid = new JobGrid({ seed: 1, machineCount: 4, cores: 2 })
  for (const machine of grid.machines.values()) machine.diskFaultShare = 0
  await grid.sim.run(100)
  const origin = grid.ids[0]!
  grid.machines.get(origin)!.objection = 'it only submits'
  const submitted = grid.submit(origin, { run: 'exit 0 in 200000', cores: 2, ...fields })
  const id = submitted + element
  const starts = () =>
    [...grid.machines.values()]
      .flatMap(({ started }) => started.filter(({ order }) => order.jobId === id && order.index === 0))
      .toSorted((one, other) => one.beganMs - other.beganMs)
  const started = async (count: number) => {
    expect(await grid.sim.until(() => starts().length === count, 300_000)).toBe(true)
    return starts().at(-1)!
  }
  const first = await started(1)
  return { grid, origin, id, first, started, node: first.order.peers[0]!, view: () => grid.view(submitted)! }
}

test('a batch script resumes by default, and any job can opt in or out', () => {
  const batch = { tasks: 1, grace: 30 }
  const jobs = [{}, batch, { resume: { every: '2s' } }, { ...batch, resume: false }, { ...batch, checkpoint: true }]
  const read = jobs.map((fields) => readDescription({ run: 'true', ...fields }))
  expect(read.map(resumeOf)).toEqual([undefined, {}, { everyMs: 2_000 }, undefined, undefined])
  expect(() => readDescription({ run: 'true', resume: true, checkpoint: true })).toThrow('cannot be combined')
  expect(() => readDescription({ run: 'true', resume: { every: 0 } })).toThrow('resume.every: expected a duration')
})

test.each([
  ['batch script', { tasks: 1, grace: 30 }, ''],
  ['script on two nodes', { tasks: 2, nodes: 2, grace: 30 }, ''],
  ['array element', { resume: true, array: '1-2' }, '_2'],
])('a requeued %s keeps all its work, including that of its grace period', async (_kind, fields, element) => {
  const { grid, origin, id, first, started, view } = await start(fields, element)
  await grid.sim.run(20_000)
  grid.sign('requeue', id, origin)
  expect((await started(2)).doneMs).toBe(Math.round(first.endedMs - first.beganMs))
  expect(view().warning).toBe(undefined)
})

test('a job whose node is lost resumes from its last periodic copy, and says what it lost', async () => {
  const { grid, node, started, view } = await start({ resume: { every: '20s' } })
  await grid.sim.run(50_000)
  grid.powerLoss(node)
  const { doneMs } = await started(2)
  expect(Math.floor(doneMs / 10_000)).toBe(4)
  expect(view().warning?.text).toMatch(/resumes from its previous copy, losing up to \d+ \w+ of work/)
})

test('draining a node moves a job that asked to resume', async () => {
  const { grid, node, first, started } = await start({ resume: true })
  await grid.sim.run(20_000)
  grid.drain(node, { movesOut: true })
  const { order, doneMs } = await started(2)
  expect([order.peers.includes(node), doneMs]).toEqual([false, Math.round(first.endedMs - first.beganMs)])
})

test('a job that only waits for ssh resumes by default', () => {
  const runs = ['sleep infinity', ['sleep', '8h'], 'tail -f /dev/null', 'sleep 60', './prepare; sleep infinity']
  const read = runs.map((run) => readDescription({ run }))
  expect(read.map(resumeOf)).toEqual([{}, {}, {}, undefined, undefined])
})

test('a server that a person works in takes its files along without being asked to', async () => {
  const { grid, origin, id, first, started } = await start({ interactive: { ports: ['8888'] } })
  await grid.sim.run(20_000)
  grid.sign('requeue', id, origin)
  expect((await started(2)).doneMs).toBe(Math.round(first.endedMs - first.beganMs))
})

test('a job gets the files that a rebooted node still has', async () => {
  const { grid, node, first, started, view } = await start({ resume: true })
  await grid.sim.run(30_000)
  grid.powerLoss(node)
  await grid.sim.run(5_000)
  grid.restart(node)
  expect((await started(2)).doneMs).toBe(Math.round(first.endedMs - first.beganMs))
  expect(view().warning).toBe(undefined)
})

test.each(['', '_1'])('a job or element%s that starts over tells its owner', async (element) => {
  const { grid, origin, id, started, view } = await start(element ? { array: '1-1' } : {}, element)
  await grid.sim.run(150_000)
  grid.sign('requeue', id, origin)
  expect((await started(2)).doneMs).toBe(0)
  const warning = /starts over after attempt \d, losing 3 min of work; submit it with --resume/
  expect(view().warning?.text).toMatch(warning)
  const notices = grid
    .logOf(view().id)!
    .flatMap((event) => noticesIn(event, { on: ['warning'] }, INITIAL_CURSOR).notices)
  expect(notices).toMatchObject([{ event: 'warning', reason: expect.stringMatching(warning) }])
})

test.each(seedsFrom(2_000, 3, 6))('seed %i repeats no copied work when nodes crash', SLOW, async (seed) => {
  const grid = await faultRun(seed)
  expect([...grid.machines.values()].some(({ started }) => started.some(({ doneMs }) => doneMs > 0))).toBe(true)
})

test('the invariants detect replicas that discard copies', SLOW, async () => {
  await expect(faultRun(2_000, { forgetfulSavers: true })).rejects.toThrow('checkpointed work is not repeated')
})

async function faultRun(seed: number, bugs: Bugs = {}): Promise<JobGrid> {
  // Frozen units would outlast these short outages, and no job would have to resume.
  const grid = faultyGrid(seed, { bugs, isReplicated: true, agent: { frozenMsMax: 0 } })
  const { rng } = grid.sim
  for (let job = 0; job < 8; job++) {
    const at = grid.ids[rng.below(grid.ids.length)]!
    grid.sim.act(rng.below(10_000), () => {
      const run = `exit 0 in ${20_000 + rng.below(20_000)}`
      const id = grid.submit(at, { run, nodes: 1 + rng.below(2), resume: { every: '4s' }, retry: { 'node-loss': 100 } })
      grid.sim.act(rng.below(30_000), () => grid.sign('requeue', id, at))
    })
  }
  await runFaults(grid, seed)
  return grid
}
