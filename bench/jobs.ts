// Measures job performance: the latency of one job, throughput for 1,000 jobs, 100 concurrent users, and a queue of
// 10,000 jobs.
//
// Five daemons keep three replicas of each job log. Each offers 13 cores, so 64 units of `true` can run at once.
// Baseline: fork and exec of `true`. With `--beside 'ssh host'`, `ssh host true` alternates with `roost run -- true`.
//
// Options: `--only TEXT,TEXT` runs the parts whose name contains one. `--quick` runs all parts briefly.
// `--policy FILE` sets a grid policy first. `--count N` replaces 1,000. `--slurm SCRIPT` makes Slurm the baseline.

import { spawn } from 'node:child_process'
import { readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { send } from '../node/cli/request.ts'
import { withGrid, type BenchGrid } from './support/grid.ts'
import { peakResidentMib } from './support/process.ts'
import { header, quick, row, summary, timeMs } from './support/report.ts'
import { Jobs, type Submission } from './support/jobs.ts'
import { measureSlurm } from './support/slurm.ts'

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    beside: { type: 'string' },
    slurm: { type: 'string' },
    count: { type: 'string', default: quick ? '20' : '1000' },
    policy: { type: 'string' },
    only: { type: 'string', default: '' },
  },
})
const DAEMON_COUNT = quick ? 3 : 5
const CORES = 13
const RUNNING_COUNT = DAEMON_COUNT * CORES
const ROUND_COUNT = quick ? 3 : 50
const JOB_COUNT = Number(values.count)
const USER_COUNT = quick ? 4 : 100
const QUEUED_COUNT = quick ? 80 : 10_000
/** Number of jobs submitted sequentially before the queue is filled, and again afterwards. */
const SINGLE_COUNT = 2 * ROUND_COUNT
/** Long enough for queued jobs to contact their nodes again. */
const REST_MS = quick ? 0 : 30_000
const SUBMITTED_AT_ONCE = 16
const TURN_COUNT = quick ? 2 : 10
const TRUE = { name: 'true', run: ['true'] }
/** A job that occupies its core for the whole benchmark, so that later jobs queue behind it. */
const LONG = { name: 'long', run: ['sleep', '3600'] }
const ROOT = join(import.meta.dirname, '..')

/** Submits the jobs with limited concurrency and returns the latency of each submission. */
async function submitAll(
  jobs: Jobs,
  submissions: readonly Submission[],
  atOnceCount = SUBMITTED_AT_ONCE,
): Promise<number[]> {
  const waiting = [...submissions]
  const tookMs: number[] = []
  const submitter = async (): Promise<void> => {
    while (waiting.length > 0) {
      const submission = waiting.shift()!
      tookMs.push(await timeMs(() => jobs.submit(submission)))
    }
  }
  await Promise.all(Array.from({ length: atOnceCount }, submitter))
  return tookMs
}

async function run(program: string, args: readonly string[], env: NodeJS.ProcessEnv = process.env): Promise<void> {
  const child = spawn(program, args, { env, stdio: 'ignore' })
  const status = await new Promise((resolve, reject) => child.on('error', reject).on('close', resolve))
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} exited with status ${status}`)
}

/** The comparison command given with `--beside`, if any. */
const [besideProgram, ...besideArgs] = values.beside?.split(' ') ?? []
const beside = besideProgram ? (): Promise<void> => run(besideProgram, [...besideArgs, 'true']) : undefined

const slurm = values.slurm === undefined ? undefined : await measureSlurm(values.slurm, JOB_COUNT)

const PARTS: Readonly<Record<string, (jobs: Jobs, grid: BenchGrid) => Promise<void>>> = {
  async 'one job over HTTP'(jobs) {
    const [acknowledgedMs, endedMs]: [number[], number[]] = [[], []]
    for (let round = 0; round < 2 * ROUND_COUNT; round++) {
      const submission = await jobs.prepare(TRUE)
      const startMs = performance.now()
      const id = await jobs.submit(submission)
      acknowledgedMs.push(performance.now() - startMs)
      await jobs.end(id)
      endedMs.push(performance.now() - startMs)
    }
    row('submit to acknowledgement', acknowledgedMs, 'ms')
    row('submit to exit', endedMs, 'ms')
  },

  async 'a thousand jobs'(jobs) {
    const submissions = await Promise.all(Array.from({ length: JOB_COUNT }, () => jobs.prepare(TRUE)))
    const singleMs = await timeMs(async () => {
      await submitAll(jobs, submissions)
      while ((await jobs.list()).length > 0) await sleep(100)
    })
    row(`${JOB_COUNT} separate jobs`, [(1_000 * JOB_COUNT) / singleMs], '/s', slurm?.jobsPerS)
    const array = await jobs.prepare({ ...TRUE, array: `1-${JOB_COUNT}` })
    const arrayMs = await timeMs(async () => jobs.end(await jobs.submit(array)))
    row('as one array', [(1_000 * JOB_COUNT) / arrayMs], '/s', slurm?.elementsPerS)
    const listMs: number[] = []
    let count = 0
    for (let round = 0; round < ROUND_COUNT; round++)
      listMs.push(await timeMs(async () => (count = (await jobs.list('?all=true')).length)))
    row(`list ${count} jobs`, listMs, 'ms')
  },

  // Runs after the parts above so that the JIT is warm, as it is in a long-running daemon.
  async 'whole processes'(_jobs, { dir }) {
    // Let the CLI locate the daemon as it would on a user's machine.
    symlinkSync(join(dir, 'user'), join(dir, 'roost'))
    const env = { ...process.env, ROOST_DATA: join(dir, '1'), XDG_CONFIG_HOME: dir, XDG_STATE_HOME: dir }
    const [forkMs, roostMs, besideMs]: [number[], number[], number[]] = [[], [], []]
    for (let round = 0; round < ROUND_COUNT; round++) {
      forkMs.push(await timeMs(() => run('true', [])))
      roostMs.push(await timeMs(() => run(join(ROOT, 'roost'), ['run', '--', 'true'], env)))
      if (beside) besideMs.push(await timeMs(beside))
    }
    row('fork and exec of `true`', forkMs, 'ms')
    if (beside) row(`${values.beside} true`, besideMs, 'ms')
    row('roost run -- true', roostMs, 'ms', slurm?.srunMs ?? summary(beside ? besideMs : forkMs).median)
  },

  async 'many users at once'(jobs) {
    const submissions = await Promise.all(
      jobs.users.map((_user, user) => jobs.prepare(TRUE, { user, daemon: user % DAEMON_COUNT })),
    )
    const bothMs = await Promise.all(
      submissions.map((submission) =>
        timeMs(async () => {
          const id = await jobs.submit(submission)
          await (await submission.fetch(`/aem/jobs/${id}`)).text()
        }),
      ),
    )
    const besideMs = beside ? await Promise.all(jobs.users.map(() => timeMs(beside))) : undefined
    if (besideMs) row(`${USER_COUNT} at once: ${values.beside} true`, besideMs, 'ms')
    row(`${USER_COUNT} concurrent users: submit and read state`, bothMs, 'ms', besideMs && summary(besideMs).median)
  },

  async events(jobs, { daemons, fetchOf }) {
    const lateMs: number[] = []
    for (let round = 0; round < ROUND_COUNT; round++) {
      const id = await jobs.submit(await jobs.prepare({ name: 'moment', run: ['sleep', '0.3'] }))
      const { body } = await fetchOf(daemons.at(-1)!)(`/aem/jobs/${id}/events?from=1&follow=true`)
      const openedMs = Date.now()
      let text = ''
      for await (const chunk of body!.pipeThrough(new TextDecoderStream())) {
        const lines = (text + chunk).split('\n')
        text = lines.pop()!
        for (const line of lines) {
          const { atMs } = JSON.parse(line) as { atMs: number }
          if (atMs > openedMs) lateMs.push(Date.now() - atMs)
        }
      }
    }
    row('event delivery to another node', lateMs, 'ms')
  },

  async 'a long queue'(jobs, { daemons }) {
    // Spread the jobs over all users, because one user would exceed the limit on recent signed requests.
    const prepare = (count: number, daemon = 0): Promise<Submission[]> =>
      Promise.all(Array.from({ length: count }, (_, index) => jobs.prepare(LONG, { user: index % USER_COUNT, daemon })))
    const oneByOne = async (): Promise<number[]> => submitAll(jobs, await prepare(SINGLE_COUNT), 1)
    // Occupy all cores first, so that starting units is not part of the measurement.
    await submitAll(jobs, await prepare(RUNNING_COUNT))
    while ((await jobs.list('?state=running')).length < RUNNING_COUNT) await sleep(100)
    const emptyMs = await oneByOne()
    const part = Math.ceil(QUEUED_COUNT / 10)
    const perSecond = async (some: readonly Submission[]): Promise<number> =>
      (1_000 * some.length) / (await timeMs(() => submitAll(jobs, some)))
    const first = await perSecond(await prepare(part))
    await submitAll(jobs, await prepare(QUEUED_COUNT - RUNNING_COUNT - 2 * SINGLE_COUNT - 2 * part))
    // The machine's speed drifts over time. Alternate between two controllers for a fair comparison.
    const [few, last]: [number[], number[]] = [[], []]
    for (let turn = 0; turn < TURN_COUNT; turn++) {
      few.push(await perSecond(await prepare(part / TURN_COUNT, 1)))
      last.push(await perSecond(await prepare(part / TURN_COUNT)))
    }
    row(`submit, ${SUBMITTED_AT_ONCE} concurrent: first ${part} jobs`, [first], '/s')
    row(`last ${part} of ${QUEUED_COUNT} queued jobs`, last, '/s', first)
    row('last jobs, relative to a fresh controller', last, '/s', summary(few).median)
    row('sequential submit, empty queue', emptyMs, 'ms')
    row(`sequential submit, ${QUEUED_COUNT} jobs queued`, await oneByOne(), 'ms', summary(emptyMs).median)
    await sleep(REST_MS)
    row('peak controller memory (target 300)', [(peakResidentMib(daemons[0]!.process.pid) * 2 ** 20) / 1e6], 'MB')
  },
}

header('Job latency and throughput, compared with other ways to run `true`', { DAEMON_COUNT, JOB_COUNT, USER_COUNT })
await withGrid(
  DAEMON_COUNT,
  async (grid) => {
    const jobs = await Jobs.on(grid, USER_COUNT)
    if (values.policy !== undefined) {
      await send({ fetch: jobs.first }, 'PUT', '/vo/policy', { text: readFileSync(values.policy, 'utf8') })
      // Each node loads Cedar for its first job.
      await jobs.end(await jobs.submit(await jobs.prepare({ ...TRUE, nodes: DAEMON_COUNT })))
    }
    // The first job makes the node create its job log group.
    await jobs.end(await jobs.submit(await jobs.prepare(TRUE)))
    for (const [name, measure] of Object.entries(PARTS))
      if (values.only.split(',').some((text) => name.includes(text))) await measure(jobs, grid)
  },
  { plugins: { aem: { cores: CORES } } },
)
