import { describe, expect, test } from 'vitest'
import type { JobId, UnitOrder } from '../../../../aem/protocol/index.ts'
import { openFrom, WHOLE_GPU } from '../../../../aem/protocol/scheduling/index.ts'
import type { Plain } from '../../../../overlay/index.ts'
import { gpu } from '../../../support/gpus.ts'
import { seedsFrom } from '../../../support/seed.ts'
import { faultyGrid, runFaults, TIMELY_FAULT_KINDS } from '../faults.ts'
import type { GridOptions, JobGrid } from '../job-grid.ts'
import { SLOW } from '../../../support/long-test.ts'

const GPUS = [gpu(0), gpu(1, 'NVIDIA A100-SXM4-40GB', 40)]

/** A grid without faults. By default it has one machine, with eight cores, an A10 and an A100. */
class GpuGrid {
  readonly grid: JobGrid

  constructor(options: Partial<GridOptions> = {}) {
    this.grid = faultyGrid(1, { machineCount: 1, cores: 8, gpus: GPUS, lossShare: 0, duplicateShare: 0, ...options })
    for (const machine of this.grid.machines.values()) machine.diskFaultShare = 0
  }

  get node(): string {
    return this.grid.ids[0]!
  }

  async submit(fields: Record<string, Plain>): Promise<JobId> {
    await this.wait(0.1)
    const id = this.grid.submit(this.node, { run: 'exit 0 in 1000000', ...fields })
    await this.wait(1)
    return id
  }

  async reserve(asked: Parameters<JobGrid['reserve']>[1]): Promise<JobId> {
    await this.wait(0.1)
    const id = this.grid.reserve(this.node, asked)
    await this.wait(1)
    return id
  }

  async wait(seconds: number): Promise<void> {
    await this.grid.sim.run(seconds * 1_000)
  }

  running(id: JobId): UnitOrder[] {
    return [...this.grid.machines.values()].flatMap(({ running }) => running).filter(({ jobId }) => jobId === id)
  }

  /** Returns the devices of each job, or `waits`. */
  devices(...ids: JobId[]): string[] {
    return ids.map(
      (id) =>
        this.running(id)[0]
          ?.devices?.map((device) => device.id)
          .join() ?? 'waits',
    )
  }
}

const lasting = (seconds: number): Record<string, Plain> => ({
  run: `exit 0 in ${seconds * 1_000}`,
  limits: { time: seconds + 1 },
})

test('a GPU goes to one job at a time, also across a restart, and jobs without GPUs do not wait for it', async () => {
  const one = new GpuGrid()
  const jobs = [await one.submit({ gpus: 1 }), await one.submit({ gpus: 1, ...lasting(20) })]
  one.grid.crash(one.node)
  one.grid.restart(one.node)
  jobs.push(await one.submit({ gpus: 1 }), await one.submit({}))
  expect(one.devices(...jobs)).toEqual(['0', '1', 'waits', ''])
  await one.wait(20)
  expect(one.devices(jobs[2]!)).toEqual(['1'])
})

test('jobs share a GPU while their memory fits, but never with a job that wants all of it', async () => {
  const one = new GpuGrid()
  const third = { memory: '8GiB' }
  const jobs: JobId[] = []
  for (const gpus of [third, third, 1, third, { memory: '1MiB' }]) jobs.push(await one.submit({ gpus }))
  expect(one.devices(...jobs)).toEqual(['0', '0', '1', '0', 'waits'])
})

test.each([{ model: 'a100' }, { memory: '30GiB' }, { 'min-memory': '30GiB' }])(
  '%o waits for the right card',
  async (gpus) => {
    const one = new GpuGrid()
    const jobs = [await one.submit({ gpus }), await one.submit({ gpus }), await one.submit({ gpus: 1 })]
    expect(one.devices(...jobs)).toEqual(['1', 'waits', '0'])
  },
)

test('a job that only selects GPU nodes sees their devices', async () => {
  const one = new GpuGrid()
  const [order] = one.running(await one.submit({ where: 'Gpus >= 1' }))
  expect(order!.devices).toBeUndefined()
})

test('backfill lends a GPU only to jobs that end before the first in the queue needs it', async () => {
  const one = new GpuGrid()
  await one.submit({ gpus: 1, ...lasting(40) })
  const jobs = [
    await one.submit({ gpus: 2 }),
    await one.submit({ gpus: 1, ...lasting(100) }),
    await one.submit({ gpus: 1, ...lasting(10) }),
  ]
  expect(one.devices(...jobs)).toEqual(['waits', 'waits', '1'])
  await one.wait(40)
  expect(one.devices(jobs[0]!)).toEqual(['0,1'])
})

test('a backfilled job takes the GPU that the first in the queue cannot use', async () => {
  const one = new GpuGrid()
  await one.submit({ cores: 4, ...lasting(40) })
  await one.submit({ cores: 5, gpus: { model: 'a10' } })
  expect(one.devices(await one.submit({ gpus: 1 }))).toEqual(['1'])
})

test('preemption stops only the job on the needed GPU', async () => {
  const one = new GpuGrid({ preemptingCount: 1 })
  const jobs = [await one.submit({ gpus: 1 }), await one.submit({ gpus: 1 }), await one.submit({})]
  jobs.push(await one.submit({ gpus: { model: 'a10' }, priority: 5 }))
  await one.wait(20)
  expect(one.devices(...jobs)).toEqual(['waits', '1', '', '0'])
})

test('a GPU that is busy outside roost is used once it is idle', async () => {
  const one = new GpuGrid({ gpus: [{ ...gpu(0), isBusy: true }, gpu(1)] })
  const jobs = [await one.submit({ gpus: 1 }), await one.submit({ gpus: 1 })]
  expect(one.devices(...jobs)).toEqual(['1', 'waits'])
  one.grid.machines.get(one.node)!.gpus = [gpu(0), gpu(1)]
  await one.wait(6)
  expect(one.devices(...jobs)).toEqual(['1', '0'])
})

test('a reservation keeps its GPU for its own jobs', async () => {
  const one = new GpuGrid()
  const reservation = await one.reserve({ inMs: 20_000, cores: 2, gpus: 1 })
  const refused = await one.reserve({ inMs: 20_000, gpus: 2 })
  expect(one.grid.view(refused)!.reason).toContain('2 cores and 1 GPU reserved')
  const jobs = [await one.submit({ gpus: 1 }), await one.submit({ gpus: 1 })]
  await one.wait(20)
  jobs.push(await one.submit({ gpus: 1, reservation }), await one.submit({ gpus: 1, reservation }))
  expect(one.devices(...jobs)).toEqual(['1', 'waits', '0', 'waits'])
  expect(one.grid.view(jobs[3]!)!.reason).toContain('1 GPU requested, 0 left in its reservation')
})

test('a unit does not span two reservations that leave different GPUs', () => {
  const closures = ['0', '1'].map((id, index) => ({
    fromMs: 10 * index,
    untilMs: 10 * index + 10,
    spare: { cores: 1, memoryBytes: 0, gpus: { [id]: WHOLE_GPU } },
  }))
  const unit = { cores: 1, memoryBytes: 0, gpuChoice: { count: 1, options: { 0: WHOLE_GPU, 1: WHOLE_GPU } } }
  expect([5, 15].map((limitMs) => openFrom({ ...unit, limitMs }, 0, closures))).toEqual([0, 10])
})

test('units added by a resize get GPUs', async () => {
  const two = new GpuGrid({ machineCount: 2 })
  const id = await two.submit({ gpus: 2 })
  two.grid.sign('resize', id, two.node, { count: 2 })
  await two.wait(2)
  expect(two.running(id).map(({ devices }) => devices?.length)).toEqual([2, 2])
})

test('an exclusive job waits for an empty node and gets all of it', async () => {
  const one = new GpuGrid()
  await one.submit(lasting(10))
  const jobs = [await one.submit({ exclusive: true }), await one.submit({})]
  expect(one.devices(...jobs)).toEqual(['waits', 'waits'])
  await one.wait(10)
  expect(one.devices(...jobs)).toEqual(['0,1', 'waits'])
  expect(one.running(jobs[0]!)).toMatchObject([{ cores: 8 }])
})

describe('under faults', () => {
  async function faultRun(seed: number): Promise<JobGrid> {
    const grid = faultyGrid(seed, { gpus: GPUS, machineCount: 3, preemptingCount: 1 })
    const { rng } = grid.sim
    const requests = [1, 1, 2, { memory: '10GiB' }, { count: 2, memory: '12GiB' }, { model: 'a100' }]
    for (let job = 0; job < 16; job++)
      grid.sim.act(rng.below(30_000), () => {
        const [at, gpus] = [grid.ids[rng.below(3)]!, requests[rng.below(requests.length)]!]
        const run = `exit 0 after ${1 + rng.below(15_000)}`
        if (job % 4 === 0) grid.reserve(at, { inMs: 20_000, forMs: 20_000, gpus })
        else grid.submit(at, { run, gpus, nodes: 1 + rng.below(2), priority: rng.below(2), exclusive: job === 1 })
      })
    await runFaults(grid, seed, TIMELY_FAULT_KINDS)
    return grid
  }

  test.each(seedsFrom(1, 4, 40))('seed %i satisfies all invariants', SLOW, async (seed) => {
    const { machines } = await faultRun(seed)
    expect([...machines.values()].flatMap(({ started }) => started)).not.toEqual([])
  })

  test.each([
    ['no GPU is allocated twice', (one: GpuGrid) => one.submit({ gpus: 1 })],
    ['no GPU is reserved twice', (one: GpuGrid) => one.reserve({ inMs: 60_000, gpus: 1 })],
  ])('"%s" catches a daemon that forgets devices when it restarts', async (invariant, takeGpu) => {
    const one = new GpuGrid({ bugs: { forgetsGpus: true } })
    await takeGpu(one)
    one.grid.crash(one.node)
    one.grid.restart(one.node)
    await expect(takeGpu(one)).rejects.toThrow(invariant)
  })
})
