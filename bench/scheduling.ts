// How does the grid's scheduler compare with a central EASY scheduler that has complete knowledge?
//
// Runs `roost sim run jobs --nodes 50 --faults 0` on the synthetic workload and on any logs in `$ROOST_CASES/workload`
// (default for ROOST_CASES: ../shared/cases). The results depend only on the seeds. `--seeds 1,2,3` selects those;
// `--workload`, `--latency`, `--cycles` and `--discovery` are passed to the scenario; `--quick` runs a small case.
//
// Those runs compress a log until its jobs last under a second. `--long` gives each job 10 s of virtual time to arrive in,
// so that jobs last minutes, and replaces gossip with an oracle. `--jobs N` takes only the first jobs of each log.
//
// `--central` instead compares EASY with first come, first served on each log as it was recorded, at the original
// arrival rate and at higher ones. `--cores N` then changes the machine size, and `--quick` uses the first 300 jobs.

import { existsSync, globSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { parseArgs } from 'node:util'
import { play } from '../sim/play.ts'
import { jobs as jobsScenario } from '../sim/scenario/jobs/jobs.ts'
import {
  measureSchedule,
  offeredLoad,
  POLICIES,
  readWorkload,
  scheduleCentrally,
  type ScheduleMetrics,
} from '../sim/workload/index.ts'
import { header, quick, row } from './support/report.ts'
import { CASES } from '../test/support/cases.ts'

const LOAD_FACTORS = [1, 1.5, 2, 2.5]
const LONG_CYCLES_PER_JOB = 2
const QUICK_JOBS_COUNT = 300

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    workload: { type: 'string' },
    seeds: { type: 'string', default: quick ? '1' : '101,102,103' },
    latency: { type: 'string' },
    cycles: { type: 'string' },
    discovery: { type: 'string' },
    central: { type: 'boolean', default: false },
    long: { type: 'boolean', default: false },
    jobs: { type: 'string' },
    cores: { type: 'string' },
  },
})
if (values.cores !== undefined && !(Number(values.cores) >= 1))
  throw new Error(`--cores must be a number of at least 1, not ${values.cores}`)
if (!/^\d+(,\d+)*$/.test(values.seeds)) throw new Error(`--seeds must be a list such as 1,2,3, not ${values.seeds}`)
if (values.jobs !== undefined && !/^[1-9]\d*$/.test(values.jobs))
  throw new Error(`--jobs must be a count, not ${values.jobs}`)
const seeds = values.seeds.split(',').map(Number)
const cases = join(CASES, 'workload')
const files = values.workload ? [values.workload] : existsSync(cases) ? globSync(join(cases, '*.swf')).sort() : []

if (files.length === 0) console.log(`no logs in ${cases} (set ROOST_CASES to the folder that contains workload/)`)
if (values.central) {
  const jobsMax = quick ? QUICK_JOBS_COUNT : Infinity
  header('Real workloads under a central scheduler with complete knowledge', { slowdownBoundS: 10, jobsMax })
  for (const file of files) compareCentralPolicies(file)
} else {
  const nodesCount = quick ? 12 : 50
  header("The grid's scheduler against central EASY backfill", { nodesCount, seeds: seeds.join() })
  for (const workload of values.workload ? files : quick ? ['100'] : ['1000', ...files])
    for (const seed of seeds) await compareWithEasy(workload, nodesCount, seed)
}

async function compareWithEasy(workload: string, nodesCount: number, seed: number): Promise<void> {
  const { latency, cycles, discovery } = values
  using scratch = mkdtempDisposableSync(join(tmpdir(), 'roost-scheduling-'))
  const { source, jobsCount } = firstJobsOf(workload, scratch.path)
  const given = {
    faults: '0',
    workload: source,
    ...(values.long && { cycles: String(LONG_CYCLES_PER_JOB * jobsCount), discovery: 'oracle' }),
    ...(latency && { latency }),
    ...(cycles && { cycles }),
    ...(discovery && { discovery }),
  }
  const { sections } = await play(jobsScenario, { nodesCount, seed, codecMode: 'plain', given, progress: () => {} })
  const { jobs: grid, easy } = sections as unknown as Record<'jobs' | 'easy', ScheduleMetrics>
  console.log(`${basename(workload)}, seed ${seed}:`)
  row('p99 wait (target: ratio 1.5)', [grid.waitMs.p99], 'ms', easy.waitMs.p99 || undefined)
  row('mean wait', [grid.waitMs.mean], 'ms', easy.waitMs.mean || undefined)
  row('utilisation (target: ratio 0.95)', [grid.utilisation], 'share', easy.utilisation)
  row('median run time', [Number(sections['jobs']?.['medianRunMs'])], 'ms')
  for (const [name, value] of Object.entries(sections['estimates'] ?? {}))
    row(`start estimates: ${name}`, [Number(value)], /(Ms|Share)$/.exec(name)?.[0].toLowerCase() ?? '')
}

/** Applies `--jobs` to a log, by writing a shorter one into `directory`. */
function firstJobsOf(workload: string, directory: string): { source: string; jobsCount: number } {
  if (/^\d+$/.test(workload)) return { source: workload, jobsCount: Number(workload) }
  if (values.jobs === undefined)
    return { source: workload, jobsCount: readWorkload('--workload', workload, {}).jobs.length }
  const lines = readFileSync(workload, 'utf8')
    .split('\n')
    .filter((line) => line.trim() !== '')
  const { comments = [], jobs = [] } = Object.groupBy(lines, (line) => (/^\s*;/.test(line) ? 'comments' : 'jobs'))
  const first = jobs.slice(0, Number(values.jobs))
  const source = join(directory, basename(workload))
  writeFileSync(source, [...comments, ...first, ''].join('\n'))
  return { source, jobsCount: first.length }
}

function compareCentralPolicies(file: string): void {
  for (const loadFactor of LOAD_FACTORS) {
    const { jobs, cores, omitted, cutCount } = readWorkload('--workload', file, {
      loadFactor,
      ...(quick ? { countMax: QUICK_JOBS_COUNT } : {}),
      ...(values.cores ? { coresMax: Number(values.cores) } : {}),
    })
    const load = offeredLoad(jobs, cores)
    console.log(
      `  ${basename(file)}: ${jobs.length} jobs (${omitted.neverRan} never ran, ${cutCount} cut at their limit) on ${cores} cores, ` +
        `arriving ${loadFactor} times as fast: offered load ${load.toFixed(2)}`,
    )
    let baseline: number | undefined
    for (const policy of POLICIES) {
      const startMs = process.cpuUsage()
      const scheduled = scheduleCentrally(jobs, cores, policy)
      const { user, system } = process.cpuUsage(startMs)
      const { waitMs, slowdown, utilisation, makespanMs, fairness } = measureSchedule(scheduled, cores)
      baseline ??= waitMs.mean
      console.log(
        [
          `    ${policy}`,
          `wait s mean ${seconds(waitMs.mean)} p50 ${seconds(waitMs.p50)} p99 ${seconds(waitMs.p99)}`,
          `slowdown mean ${slowdown.mean.toFixed(2)} p99 ${slowdown.p99.toFixed(1)}`,
          `utilisation ${utilisation.toFixed(3)}`,
          `makespan d ${(makespanMs / 86_400_000).toFixed(2)}`,
          `fairness ${fairness.toFixed(3)}`,
          `mean wait ratio ${baseline === 0 ? '-' : (waitMs.mean / baseline).toFixed(2)}`,
          `cpu ms ${((user + system) / 1e3).toFixed(0)}`,
        ].join('  '),
      )
    }
    // If all jobs arrive at the same time, a higher arrival rate changes nothing.
    if (!Number.isFinite(load)) break
  }
}

function seconds(ms: number): string {
  return (ms / 1_000).toFixed(0)
}
