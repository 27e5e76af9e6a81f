// Measures arrays of short elements on three members' daemons, with four cores each and three log replicas.
//
// - rate: elements per second in an array of 10,000. With `--dask SCRIPT`, it is compared with Dask spawning `true` on
//   as many workers and threads.
// - guest: the rate on another member's machine, compared with the user's own.
// - each: `--each` over 1,000 files of 20 kB with the results back, compared with GNU parallel.
// - accept: the time to acknowledge 1,000,000 elements, compared with 10.
// - scale: the CPU time and memory of a controller that runs no element itself, and the memory of a worker, after 10,000
//   and 100,000 elements.
//
// Options: `--only rate,guest,each,accept` (the default) selects parts. `--count N` replaces 10,000. `--rtt MS` runs only
// guest and each, over links with that round trip and `--mbit N`, which needs root. `--quick` runs all briefly.

import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import type { JobSummary } from '../aem/service/index.ts'
import { daskRates } from './support/dask.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { Jobs } from './support/jobs.ts'
import { preciseCpuMs, residentMib } from './support/process.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'
import { each, guest, type MembersGrid } from './support/short-tasks.ts'
import { withSlowGrid } from './support/slow-grid.ts'

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    dask: { type: 'string' },
    count: { type: 'string', default: quick ? '100' : '10000' },
    only: { type: 'string', default: quick ? 'scale,rate,guest,each,accept' : 'rate,guest,each,accept' },
    rtt: { type: 'string' },
    mbit: { type: 'string', default: '100' },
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
  row(`array of ${COUNT} (target: ratio 1)`, [(1_000 * COUNT) / tookMs], '/s', dask?.spawned)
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

async function scale(jobs: Jobs, { daemons: [controller, worker] }: BenchGrid): Promise<void> {
  const {
    name,
    process: { pid },
  } = controller!
  const beforeMs = preciseCpuMs(pid)
  const id = await jobs.submit(await jobs.prepare({ ...TRUE, array: `1-${LARGE_COUNT}`, where: `Name != "${name}"` }))
  const after = async (count: number): Promise<{ cpuMs: number; mib: number; workerMib: number }> => {
    for (; ; await sleep(500)) {
      const job = ((await jobs.list('?all=true&details=true')) as JobSummary[]).find((one) => one.id === id)
      const doneCount = job?.elements?.done ?? 0
      if (doneCount >= count)
        return {
          cpuMs: (preciseCpuMs(pid) - beforeMs) / doneCount,
          mib: residentMib(pid),
          workerMib: residentMib(worker!.process.pid),
        }
      if (!job || job.endedAtMs) throw new Error(`the array did not succeed: ${job?.reason}`)
    }
  }
  const [early, late] = [await after(COUNT), await after(LARGE_COUNT)]
  row(`controller CPU per element, first ${COUNT}`, [early.cpuMs], 'ms')
  row(`controller CPU per element, all ${LARGE_COUNT}`, [late.cpuMs], 'ms', early.cpuMs)
  row(`controller memory after ${COUNT}`, [early.mib], 'MiB')
  row(`controller memory after ${LARGE_COUNT}`, [late.mib], 'MiB', early.mib)
  row(`worker memory after ${COUNT}`, [early.workerMib], 'MiB')
  row(`worker memory after ${LARGE_COUNT}`, [late.workerMib], 'MiB', early.workerMib)
}

async function runCommands(grid: MembersGrid): Promise<void> {
  if (values.only.includes('guest')) await guest(grid, Math.ceil(COUNT / 2))
  if (values.only.includes('each')) await each(grid, Math.ceil(COUNT / 10))
}

async function onLoopback(grid: BenchGrid): Promise<void> {
  const { dir, daemons } = grid
  const jobs = await Jobs.on(grid)
  // The first job makes the node create its job log group.
  await jobs.end(await jobs.submit(await jobs.prepare({ ...TRUE, nodes: DAEMON_COUNT })))
  for (const part of [scale, rate, accept]) if (values.only.includes(part.name)) await part(jobs, grid)
  const env = {
    ...process.env,
    PATH: `${join(import.meta.dirname, '..')}:${process.env['PATH']}`,
    ROOST_DATA: daemons[0]!.dataDir,
    ROOST_CONFIG_DIR: join(dir, 'user'),
    XDG_CACHE_HOME: join(dir, 'cache'),
  }
  const run = (script: string): Promise<unknown> =>
    promisify(execFile)('bash', ['-ec', `exec </dev/null\n${script}`], { cwd: dir, env })
  await runCommands({ dir, run, names: daemons.map(({ name }) => name) })
}

if (values.rtt === undefined)
  await withGrid(DAEMON_COUNT, onLoopback, { plugins: { aem: { cores: CORES } } }, DAEMON_COUNT)
else
  await withSlowGrid(DAEMON_COUNT, { roundTripMs: Number(values.rtt), mbitPerS: Number(values.mbit) }, ({ dir, on }) =>
    runCommands({ dir, names: ['m1', 'm2'], run: (script) => on(1, script) }),
  )
