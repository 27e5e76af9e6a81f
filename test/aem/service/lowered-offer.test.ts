import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { LENT_MEMORY_EXHAUSTED, UnitDirectory } from '../../../aem/execution/index.ts'
import { unitIdOf, type JobId, type UnitId, type UnitOrder } from '../../../aem/protocol/index.ts'
import { JobLending } from '../../../aem/service/lending/index.ts'
import type { OfferLimits } from '../../../overlay/contract/index.ts'
import { orderFor, quiet, temporaryDirectory } from '../execution/fixture.ts'

const MIB = 2 ** 20
const [JOB, OTHER] = ['a', 'b'].map((letter) => letter.repeat(26)) as [JobId, JobId]

// Each unit has one process, whose id is the size of its memory.
const memory = vi.hoisted(() => new Map<string, number[]>())
vi.mock('../../../aem/execution/index.ts', async (original) => ({
  ...(await original<object>()),
  findLentProcesses: (units: { work: string }[]) => new Map(units.map(({ work }) => [work, memory.get(work) ?? []])),
  MemoryGauge: class {
    measure = async ([bytes = 0]: number[]) => bytes
  },
}))

/** Builds a worker whose units use one resource. Sizes are in MiB. */
function workerFor(resource: 'memory' | 'disk') {
  const dataDir = temporaryDirectory()
  const units = new Map<UnitId, { order: UnitOrder; directory: UnitDirectory }>()
  const running = new Set<UnitId>()
  const [killed, forgotten, inTransit] = [[] as UnitId[], [] as UnitId[], [] as string[]]
  const disk = { isFull: false }
  const lending = { limits: {} as OfferLimits, disk: { jobsBytes: Infinity } }
  const jobs = new JobLending({
    ...{ dataDir, lending, log: quiet },
    launcher: {
      directoryOf: (id: UnitId) => units.get(id)!.directory,
      signal: async (id: UnitId) => killed.push(id),
      orderOf: (id: UnitId) => units.get(id)!.order,
      async whenEnded() {},
      forget: async (id: UnitId) => forgotten.push(id),
    },
    processLimits: { async apply() {}, async close() {} },
    agent: () => ({ running: () => [...running].map((id) => units.get(id)), async reclaim() {} }),
    copiesInTransit: () => inTransit,
    isDiskFull: () => disk.isFull,
    ...{ isBackedUp: () => true, discard: async () => false, async clearCaches() {}, async handOver() {} },
  } as never)
  Object.assign(lending, { jobs })
  onTestFinished(() => jobs.stop())
  const write = (directory: string, size: number): string => {
    mkdirSync(directory, { recursive: true })
    writeFileSync(join(directory, 'data'), randomBytes(size * MIB))
    return directory
  }
  return {
    ...{ jobs, units, disk, killed, forgotten, running, inTransit },
    store: (path: string, size: number) => write(join(dataDir, path), size),
    run(jobId: JobId, size: number, changes: Partial<UnitOrder> = {}): UnitId {
      const attempt = units.size + 1
      const order = { ...orderFor('true', changes), jobId, attempt, unitId: unitIdOf(jobId, attempt, 0) }
      mkdirSync(join(dataDir, 'units'), { recursive: true })
      const directory = UnitDirectory.create(join(dataDir, 'units'), order)
      if (resource === 'disk') write(directory.work, size)
      else memory.set(directory.work, [size * MIB])
      units.set(order.unitId, { order, directory })
      running.add(order.unitId)
      return order.unitId
    },
    /** Sets the limit, and measures the units. */
    offer(size: number): Promise<void> {
      lending.limits = { [`${resource}Bytes`]: size * MIB }
      lending.disk.jobsBytes = lending.limits.diskBytes ?? Infinity
      return jobs.apply()
    },
  }
}

const RESOURCES = ['memory', 'disk'] as const

test.each(RESOURCES)('a job that leaves for lack of %s is declined until the offer fits it', async (resource) => {
  const { jobs, running, run, offer } = workerFor(resource)
  const unitId = run(JOB, 3)
  await offer(2)
  expect(jobs.overuseOf(unitId)).toContain(`less ${resource}`)
  running.clear()
  expect(jobs.blockerOf(JOB, undefined)).toContain(`of ${resource} here`)
  expect(jobs.blockerOf(OTHER, undefined)).toBeUndefined()
  await offer(4)
  expect(jobs.blockerOf(JOB, undefined)).toBeUndefined()
})

test.each(RESOURCES)('a job that leaves waits for the %s of the job that stays', async (resource) => {
  const { jobs, running, run, offer } = workerFor(resource)
  const [leaving] = [run(JOB, 3), run(OTHER, 2)]
  await offer(4)
  running.delete(leaving)
  expect([JOB, OTHER].map((id) => jobs.blockerOf(id, undefined) !== undefined)).toEqual([true, false])
  running.clear()
  expect(jobs.blockerOf(JOB, undefined)).toBeUndefined()
})

test.each(RESOURCES)('a lowered %s limit kills a later job, but no attempt of an earlier one', async (resource) => {
  const { jobs, killed, running, run, offer } = workerFor(resource)
  run(JOB, 1)
  await offer(2)
  running.clear()
  const [again, later] = [run(JOB, 3), run(OTHER, 3)]
  await offer(2)
  expect([jobs.overuseOf(again) !== undefined, killed]).toEqual([true, [later]])
})

test('a job that twice does not fit beside its image is declined', async () => {
  const { jobs, running, run, store, offer } = workerFor('disk')
  store('images', 2)
  for (const isDeclined of [false, true]) {
    run(JOB, 2)
    await offer(3)
    running.clear()
    expect(jobs.blockerOf(JOB, undefined) !== undefined).toBe(isDeclined)
  }
})

test('a copy in transit drives out no job', async () => {
  const { jobs, inTransit, run, store, offer } = workerFor('disk')
  const unitId = run(OTHER, 1)
  inTransit.push(store(`saved/${JOB}`, 3))
  await offer(2)
  expect(jobs.overuseOf(unitId)).toBeUndefined()
})

test("the kernel's kill at a lowered limit evicts an earlier job, which is declined the second time", async () => {
  const { jobs, running, run, offer } = workerFor('memory')
  const exit = { kind: 'oom', reason: LENT_MEMORY_EXHAUSTED } as const
  for (const isDeclined of [false, true]) {
    const unitId = run(JOB, 1)
    await offer(2)
    expect(jobs.noteExit(unitId, { kind: 'oom', reason: 'it reached its memory limit' })).toBeUndefined()
    expect(jobs.noteExit(unitId, exit)).toContain('less memory')
    running.clear()
    expect(jobs.blockerOf(JOB, undefined) !== undefined).toBe(isDeclined)
  }
  expect(jobs.noteExit(run(OTHER, 1), exit)).toBeUndefined()
})

test('a unit that the owner has suspended is evicted even if its stop cannot be logged', async () => {
  const { jobs, killed, run } = workerFor('disk')
  const [paused, other] = [run(JOB, 0), run(OTHER, 0)]
  jobs.marks.set(paused, 'run')
  const logs = jobs.enforceStops({ append: () => Promise.reject(new Error('no space')) } as never)
  const append = (unitId: UnitId, type: string): Promise<void> =>
    expect(logs.append(unitId, [{ type } as never])).rejects.toThrow('no space')
  await append(paused, 'retimed')
  await append(other, 'stopping')
  expect(killed).toEqual([])
  await append(paused, 'stopping')
  expect(killed).toEqual([paused])
  const exit = { kind: 'signalled', signal: 'KILL' } as const
  expect(jobs.noteExit(paused, exit)).toContain('taken back by its owner')
  expect(jobs.noteExit(paused, { kind: 'exited', code: 0 })).toBeUndefined()
  expect(jobs.noteExit(other, exit)).toBeUndefined()
})

test.each([
  ['deletes a unit that has had to leave', {}, true],
  ['keeps it if there is room to log its end', { isFull: false }, false],
  ['keeps it while it runs', { code: undefined }, false],
  ['keeps it if it succeeded', { code: 0 }, false],
  ['keeps it if its files may still be saved', { changes: { isResumable: true } }, false],
])('on a full disk, the limit %s', async (_what, differences, isDeleted) => {
  const { isFull, code, changes } = { isFull: true, code: 143, changes: {}, ...differences }
  const { units, disk, forgotten, run, offer } = workerFor('disk')
  const unitId = run(JOB, 3, changes)
  disk.isFull = isFull
  if (code !== undefined) units.get(unitId)!.directory.markExited(code)
  await offer(2)
  expect(forgotten).toEqual(isDeleted ? [unitId] : [])
})

test('an ordinary exit does not ask for the directory, which an element of an array would first have to be given', () => {
  const { jobs, units, run } = workerFor('disk')
  const unitId = run(JOB, 0)
  const lookup = vi.spyOn(units, 'get')
  expect(jobs.noteExit(unitId, { kind: 'exited', code: 0 })).toBeUndefined()
  expect(lookup).not.toHaveBeenCalled()
})
