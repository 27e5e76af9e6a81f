import { expect, test } from 'vitest'
import {
  elementEvents,
  elementIdOf,
  groupsOf,
  parseElementId,
  viewOf,
  type JobFields,
  type JobId,
  type JobView,
} from '../../../../aem/protocol/index.ts'
import { JobGrid } from '../job-grid.ts'

const MINUTE_MS = 60_000
const LONG = { run: `exit 0 after ${10 * MINUTE_MS}` }

class Scenario extends JobGrid {
  constructor() {
    super({ seed: 6, machineCount: 3, cores: 8 })
  }

  /** Submits a job until it is accepted, since simulated disk faults reject a few submissions. */
  async add(fields: JobFields, node = 0): Promise<JobId> {
    await this.sim.run(100)
    const id = this.submit(this.ids[node]!, { run: 'exit 0 after 10', ...fields })
    await this.sim.run(1_000)
    return this.acknowledged.has(id) ? id : this.add(fields, node)
  }

  /** Runs for an hour, with a restart of the first controller early on. */
  async finish(): Promise<void> {
    await this.sim.run(MINUTE_MS)
    this.crash(this.ids[0]!)
    this.restart(this.ids[0]!)
    await this.sim.run(60 * MINUTE_MS)
  }

  inMinutes(count: number): string {
    return new Date(this.wallMs + count * MINUTE_MS).toISOString()
  }

  /** Returns the minutes from the end of `other`, or else from the job's submission, until it started or was given up. */
  minutesWaited(id: JobId, other?: JobId): number {
    const { startedAtMs, endedAtMs, submittedAtMs } = this.#find(id)
    const sinceMs = other ? this.#find(other).endedAtMs! : submittedAtMs
    return Math.abs(Math.round(((startedAtMs ?? endedAtMs!) - sinceMs) / MINUTE_MS))
  }

  #find(id: JobId): JobView {
    const parts = parseElementId(id)
    return (parts ? viewOf(elementEvents(this.logOf(parts.arrayId)!, parts.element)) : this.view(id))!
  }
}

test.each([{}, { array: '1-2' }])('begin, deadline and hold apply to %j', async (fields) => {
  const grid = new Scenario()
  const later = await grid.add({ ...fields, begin: grid.inMinutes(5), 'queue-timeout': '1m' })
  const late = await grid.add({ ...fields, cores: 99, deadline: grid.inMinutes(20), limits: { time: '5m' } })
  const held = await grid.add({ ...fields, hold: true })
  expect(grid.view(later)!.reason).toMatch(/^starts at /)
  await grid.finish()
  expect(grid.minutesWaited(later)).toBe(5)
  expect(grid.minutesWaited(late)).toBe(15)
  expect([later, late, held].map((id) => grid.view(id)!.state)).toEqual(['done', 'timeout', 'held'])
  grid.sign('release', held, grid.ids[0]!)
  await grid.sim.run(MINUTE_MS)
  expect(grid.view(held)!.state).toBe('done')
})

test.each([0, 1])('jobs wait for the start or the elements of an array at node %i', async (node) => {
  const grid = new Scenario()
  const job = await grid.add({ ...LONG, array: '1-3%1' }, node)
  const delayed = await grid.add({ after: { job, on: 'started', delay: '3m' } })
  const single = await grid.add({ after: elementIdOf(job, 1) })
  const paired = await grid.add({ array: '0-3', after: { job, on: 'corresponding' } })
  grid.cancel(elementIdOf(job, 2), grid.ids[node]!)
  await grid.finish()
  expect(grid.minutesWaited(delayed)).toBe(3)
  expect(grid.minutesWaited(single, elementIdOf(job, 1))).toBe(0)
  expect([1, 3].map((element) => grid.minutesWaited(elementIdOf(paired, element), elementIdOf(job, element)))).toEqual([
    0, 0,
  ])
  expect(groupsOf(grid.view(paired)!.array!)).toMatchObject([
    { state: 'done', indexes: '1,3' },
    { state: 'cancelled', indexes: '0,2' },
  ])
})

test('one of several alternatives is enough, and the job is cancelled only if all fail', async () => {
  const grid = new Scenario()
  const [failed, slow, held] = [
    await grid.add({ run: 'exit 1 after 10' }),
    await grid.add(LONG),
    await grid.add({ hold: true }),
  ]
  const met = await grid.add({ 'after-mode': 'any', after: [failed, slow, held] })
  const missed = await grid.add({ 'after-mode': 'any', after: [failed, { job: slow, on: 'failed' }] })
  await grid.finish()
  expect([met, missed].map((id) => [grid.view(id)!.state, grid.minutesWaited(id, slow)])).toEqual([
    ['done', 0],
    ['cancelled', 0],
  ])
})

test('singletons of one name run in the order of submission', async () => {
  const grid = new Scenario()
  const ids: JobId[] = []
  for (const name of ['a', 'a', 'b', 'a']) ids.push(await grid.add({ ...LONG, name, singleton: true }))
  await grid.finish()
  const predecessors = [undefined, ids[0], undefined, ids[1]]
  expect(ids.map((id, index) => grid.minutesWaited(id, predecessors[index]))).toEqual([0, 0, 0, 0])
})
