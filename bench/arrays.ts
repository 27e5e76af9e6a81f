// Measures arrays of `true` on three daemons with four cores each and three log replicas.
//
// - rate: elements per second in an array of 10,000. With `--dask SCRIPT`, it is compared with Dask spawning `true` on
//   as many workers and threads.
// - accept: the time to acknowledge 1,000,000 elements, compared with 10.
// - scale: the CPU time and memory of a controller that runs no element itself, after 10,000 and 100,000 elements.
//
// Options: `--only rate,accept` (the default) selects parts. `--count N` replaces 10,000. `--quick` runs all briefly.

import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { JobSummary } from '../aem/service/index.ts'
import { daskRates } from './support/dask.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { Jobs } from './support/jobs.ts'
import { preciseCpuMs, residentMib } from './support/process.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    dask: { type: 'string' },
    count: { type: 'string', default: quick ? '100' : '10000' },
    only: { type: 'string', default: quick ? 'scale,rate,accept' : 'rate,accept' },
  },
})
const [DAEMON_COUNT, CORES, COUNT] = [3, 4, Number(values.count)]
const LARGE_COUNT = (quick ? 2 : 10) * COUNT
const ROUND_COUNT = quick ? 3 : 30
const TRUE = { name: 'true', run: ['true'] }

header('Throughput and scaling of arrays of short elements', { DAEMON_COUNT, CORES, COUNT })
const dask = values.dask === undefined ? undefined : await daskRates(values.dask, COUNT)

async function rate(jobs: Jobs, { daemons }: BenchGrid): Promise<void> {
  const cpuMs = (): number => daemons.reduce((sum, { process }) => sum + preciseCpuMs(process.pid), 0)
  const [array, beforeMs] = [await jobs.prepare({ ...TRUE, array: `1-${COUNT}` }), cpuMs()]
  const tookMs = await timeMs(async () => jobs.end(await jobs.submit(array)))
  if (dask) row('Dask, spawning `true`', [dask.spawned], '/s')
  row(`array of ${COUNT} (target: ratio 0.5)`, [(1_000 * COUNT) / tookMs], '/s', dask?.spawned)
  row('CPU time of all daemons per element', [(cpuMs() - beforeMs) / COUNT], 'ms')
}

async function accept(jobs: Jobs): Promise<void> {
  const acceptMs = async (array: string): Promise<number> => {
    const submission = await jobs.prepare({ ...TRUE, array, hold: true })
    return timeMs(async () => {
      if (!(await jobs.submit(submission))) throw new Error(`the array ${array} was refused`)
    })
  }
  const [small, large]: [number[], number[]] = [[], []]
  for (let round = 0; round < ROUND_COUNT; round++) {
    small.push(await acceptMs('1-10'))
    large.push(await acceptMs('1-1000000'))
  }
  row('accept 10 elements', small, 'ms')
  row('accept 1,000,000 elements', large, 'ms', summary(small).median)
}

async function scale(jobs: Jobs, { daemons: [controller] }: BenchGrid): Promise<void> {
  const {
    name,
    process: { pid },
  } = controller!
  const beforeMs = preciseCpuMs(pid)
  const id = await jobs.submit(await jobs.prepare({ ...TRUE, array: `1-${LARGE_COUNT}`, where: `Name != "${name}"` }))
  const after = async (count: number): Promise<{ cpuMs: number; mib: number }> => {
    for (; ; await sleep(500)) {
      const job = ((await jobs.list('?all=true&details=true')) as JobSummary[]).find((one) => one.id === id)
      const doneCount = job?.elements?.done ?? 0
      if (doneCount >= count) return { cpuMs: (preciseCpuMs(pid) - beforeMs) / doneCount, mib: residentMib(pid) }
      if (!job || job.endedAtMs) throw new Error(`the array did not succeed: ${job?.reason}`)
    }
  }
  const [early, late] = [await after(COUNT), await after(LARGE_COUNT)]
  row(`controller CPU per element, first ${COUNT}`, [early.cpuMs], 'ms')
  row(`controller CPU per element, all ${LARGE_COUNT}`, [late.cpuMs], 'ms', early.cpuMs)
  row(`controller memory after ${COUNT}`, [early.mib], 'MiB')
  row(`controller memory after ${LARGE_COUNT}`, [late.mib], 'MiB', early.mib)
}

await withGrid(
  DAEMON_COUNT,
  async (grid) => {
    const jobs = await Jobs.on(grid)
    // The first job makes the node create its job log group.
    await jobs.end(await jobs.submit(await jobs.prepare({ ...TRUE, nodes: DAEMON_COUNT })))
    for (const part of [scale, rate, accept]) if (values.only.includes(part.name)) await part(jobs, grid)
  },
  { plugins: { aem: { cores: CORES } } },
)
