// Measures a long queue: what its jobs cost while they wait, and how cancelling them compares with submitting them.
//
// Three daemons offer one core each, which long jobs occupy. Jobs are submitted through the API, 16 at a time, and
// cancelled with the CLI. CPU time is that of the three daemons. Waiting is measured right after the last submission.
//
// Options: `--count N` replaces 5,000. `--quick` runs briefly. Run it with ROOST_BUILT=1.

import { execFile } from 'node:child_process'
import { symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, promisify } from 'node:util'
import { withGrid } from './support/grid.ts'
import { Jobs } from './support/jobs.ts'
import { preciseCpuMs } from './support/process.ts'
import { header, quick, row, timeMs } from './support/report.ts'

const { values } = parseArgs({
  options: { quick: { type: 'boolean' }, count: { type: 'string', default: quick ? '20' : '5000' } },
})
const JOB_COUNT = Number(values.count)
if (!Number.isInteger(JOB_COUNT) || JOB_COUNT < 1) throw new Error('--count takes a whole number above 0')
const DAEMON_COUNT = 3
const SUBMITTED_AT_ONCE = 16
/** Long enough for a new grid to finish starting, and to include the daemons' slowest periodic work. */
const WINDOW_MS = quick ? 200 : 30_000
const LONG = { name: 'long', run: ['sleep', '3600'] }

interface Cost {
  readonly wallMs: number
  readonly cpuMs: number
}

header('The cost of a long queue, compared with an idle grid and with its submission', { DAEMON_COUNT, JOB_COUNT })
await withGrid(
  DAEMON_COUNT,
  async (grid) => {
    const { dir, daemons } = grid
    const jobs = await Jobs.on(grid)
    // Let the CLI locate the daemon as it would on a user's machine.
    symlinkSync(join(dir, 'user'), join(dir, 'roost'))
    const env = { ...process.env, ROOST_DATA: join(dir, '1'), XDG_CONFIG_HOME: dir, XDG_STATE_HOME: dir }

    const cpuMs = (): number => daemons.reduce((sum, { process: { pid } }) => sum + preciseCpuMs(pid), 0)
    const costOf = async (work: () => Promise<unknown>): Promise<Cost> => {
      const beforeMs = cpuMs()
      return { wallMs: await timeMs(work), cpuMs: cpuMs() - beforeMs }
    }
    const restingPercent = async (): Promise<number> => {
      const cost = await costOf(() => sleep(WINDOW_MS))
      return (100 * cost.cpuMs) / cost.wallMs
    }
    const submit = async (count: number): Promise<string[]> => {
      const ids: string[] = []
      let leftCount = count
      const submitter = async (): Promise<void> => {
        while (leftCount-- > 0) ids.push(await jobs.submit(await jobs.prepare(LONG)))
      }
      await Promise.all(Array.from({ length: SUBMITTED_AT_ONCE }, submitter))
      // A submission is over once the job has found that it must wait.
      while ((await jobs.list('?state=submitted&limit=1')).length > 0) await sleep(100)
      return ids
    }
    const occupyCores = async (): Promise<string[]> => {
      const ids = await submit(DAEMON_COUNT)
      while ((await jobs.list('?state=running')).length < DAEMON_COUNT) await sleep(100)
      return ids
    }
    const cancel = async (words: readonly string[]): Promise<void> => {
      await promisify(execFile)(join(import.meta.dirname, '../roost'), ['cancel', ...words], { env })
      while ((await jobs.list('?limit=1')).length > 0) await sleep(100)
    }
    const report = (name: string, cost: Cost, baseline?: Cost): void => {
      row(`${name}: time`, [cost.wallMs / 1_000], 's', baseline && baseline.wallMs / 1_000)
      row(`${name}: CPU`, [cost.cpuMs / 1_000], 's', baseline && baseline.cpuMs / 1_000)
    }

    // The first job makes the node create its job log group.
    await jobs.end(await jobs.submit(await jobs.prepare({ run: ['true'] })))
    await sleep(WINDOW_MS)
    const idlePercent = await restingPercent()
    row('idle grid: CPU', [idlePercent], '%')
    const ids = await occupyCores()
    row('running jobs, no queue: CPU', [await restingPercent()], '%', idlePercent)
    const first = await costOf(async () => ids.push(...(await submit(JOB_COUNT))))
    report('submit', first)
    row('just after submission: CPU (target 2)', [await restingPercent()], '%', idlePercent)
    row('waiting: CPU (target 2)', [await restingPercent()], '%', idlePercent)
    report('cancel ID... (target 0.25)', await costOf(() => cancel(ids)), first)

    await occupyCores()
    const second = await costOf(() => submit(JOB_COUNT))
    report('submit again', second)
    report('cancel --all (target 0.25)', await costOf(() => cancel(['--all'])), second)
  },
  { plugins: { aem: { cores: 1 } } },
)
