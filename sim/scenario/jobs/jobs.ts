import { CONFIRMED_MS_MAX, LEASE_MS, LEASE_STOP_MS } from '../../../aem/protocol/base/timing.ts'
import { viewOf, type JobId } from '../../../aem/protocol/index.ts'
import type { PeerId } from '../../../overlay/env/index.ts'
import type { Simulation } from '../../engine/index.ts'
import { ALWAYS, FINALLY, JobNodes, userId, type MachineBugs } from '../../jobs/index.ts'
import { mean, quantile } from '../../metrics/index.ts'
import {
  fitWarnings,
  fitWorkload,
  measureSchedule,
  scheduleCentrally,
  type Scheduled,
  type WorkloadJob,
} from '../../workload/index.ts'
import { JOB_ASSUMPTIONS } from '../assumptions.ts'
import { beginChurn } from '../phases/churn.ts'
import { CYCLE_MS, runCycles, PROGRESS_INTERVAL_MS } from '../phases/cycles.ts'
import { JobFaults } from './job-faults.ts'
import { buildJobGrid, coresOf, type JobGrid } from './job-grid.ts'
import { countOutcomes, hasCompleted, outcomeOf, waitForOutcomes } from './outcomes.ts'
import type { Scenario, Section, Sections, ScenarioContext } from '../scenario.ts'
import { Series } from '../measurements/series.ts'
import { EstimateErrors } from './estimate-errors.ts'

/** The offered load per core. It exceeds 1, so there is always a queue. */
const LOAD = 1.2
/** The maximum number of cores per unit, which most machines have. A wider job becomes a gang of several units. */
const UNIT_CORES_MAX = 4
/** The largest share of all cores that one job may request. A job also never has more units than there are machines. */
const WIDEST_SHARE = 0.1
/** The share of a user's jobs that are submitted at a random node instead of the usual one. */
const ELSEWHERE_SHARE = 0.03
/** The number of jobs per node that run longer than a lease. */
const LONG_JOB_SHARE = 0.01
/** After the faults stop, all jobs must end within this time plus `CALM_FACTOR` times the submission period. */
const CALM_MS = 600_000
const CALM_FACTOR = 4
/** The time for outstanding messages to be delivered after the last job ends. */
const SETTLE_MS = 60_000
/** How often the invariants are checked while jobs arrive. In a long run, checks each second would take most of the time. */
const CHECKS_COUNT_MAX = 500
const RETRY_COUNT = 100
/** The time limit up to which a job counts as short. Backfill favours such jobs. */
const SHORT_MS_MAX = 10_000
/** The kinds of job whose waits are reported. Each job is of one kind by size and of one by time limit. */
const KINDS: Readonly<Record<string, (job: WorkloadJob, nodesCount: number) => boolean>> = {
  oneCore: ({ cores }) => cores === 1,
  oneNode: ({ cores }, nodesCount) => cores > 1 && nodesCount === 1,
  smallGang: (_, nodesCount) => nodesCount > 1 && nodesCount <= 4,
  largeGang: (_, nodesCount) => nodesCount > 4,
  shortLimit: ({ limitMs = Infinity }) => limitMs <= SHORT_MS_MAX,
  longLimit: ({ limitMs = Infinity }) => limitMs > SHORT_MS_MAX,
}

/**
 * Users submit jobs while daemons crash, machines lose power or stall, clocks jump and the network splits. Checks that
 * no unit runs twice and no core is allocated twice, and counts the jobs that do not complete. Compares wait times with a central
 * scheduler that runs the same jobs on one machine with the same total cores.
 */
export const jobs: Scenario = {
  name: 'jobs',
  summary: 'jobs run under faults; checks that none runs twice, counts those that are lost, and measures wait times',
  nodes: { min: 4, max: 10_000, default: 50 },
  settings: {
    cycles: '24',
    workload: '1000',
    faults: '0.02',
    churn: '',
    speedup: '',
    copies: '3',
    population: 'synthetic',
    latency: 'uniform:1-40',
    loss: '',
    discovery: 'gossip',
    start: 'grown',
  },
  assumptions: [
    ...JOB_ASSUMPTIONS,
    `A job may restart ${RETRY_COUNT} times after losing a node, and its user repeats a submission until it is accepted.`,
    'Faults, and churn that follows sessions, stop after the last submission.',
  ],
  play: (context) => playJobs(context),
}

/** Runs the jobs scenario. Tests pass `bugs` to show that the invariants catch them. */
export async function playJobs(context: ScenarioContext, bugs: MachineBugs = {}): Promise<Sections> {
  const { simulation, nodesCount, settings } = context
  const cycles = settings.cycles!
  const nodes = new JobNodes(simulation, bugs)
  const grid = await buildJobGrid(context, nodes)
  const cores = grid.up.reduce((sum, index) => sum + coresOf(grid, index), 0)
  const gangCoresMax = UNIT_CORES_MAX * grid.up.filter((index) => coresOf(grid, index) >= UNIT_CORES_MAX).length
  const fit = {
    durationMs: cycles * CYCLE_MS,
    cores,
    coresMax: Math.max(UNIT_CORES_MAX, Math.min(gangCoresMax, Math.floor(WIDEST_SHARE * cores))),
    load: LOAD,
    file: settings.workloadFile,
  }
  const fitted = fitWorkload(settings.workload!, fit)
  const workload = fitted.map((job) => ({ ...job, cores: gangCoresOf(job), after: [] }))
  for (const warning of [...fitWarnings(settings.workload!, fit), ...modelWarnings(fitted, fit.file)])
    context.warnIf?.(() => warning)
  const everyMs = Math.max(1_000, (cycles * CYCLE_MS) / CHECKS_COUNT_MAX)
  for (const [name, check] of Object.entries(ALWAYS)) simulation.invariant(name, () => check(nodes), { everyMs })

  const beganMs = simulation.nowMs
  const series = new Series()
  const errors = new EstimateErrors(nodes)
  const faults = new JobFaults(simulation, grid, nodes)
  const submitNodeOf = submitNodePicker(simulation, grid, faults)
  const all = [...workload, ...longJobs(nodesCount, cycles * CYCLE_MS)]
  for (const job of all) simulation.act(job.submitMs, () => submit(job, submitNodeOf(job.user), nodes))
  const churnDriver = beginChurn(context, faults.churned, cycles)
  await runCycles(context, {
    count: cycles,
    what: `${workload.length} jobs on ${cores} cores of ${nodesCount} nodes`,
    onStart: () => faults.inject(settings.faults!),
    onStep: () => churnDriver.onStep(),
    onEnd: (cycle) => {
      errors.sample(simulation.nowMs)
      const { begun, running, busyCores } = nodes.census()
      const dueCount = all.filter(({ submitMs }) => submitMs < simulation.nowMs - beganMs).length
      series.add(cycle, { waiting: dueCount - begun, running, busyShare: busyCores / cores })
    },
  })
  await faults.end()
  const boundMs = CALM_MS + CALM_FACTOR * cycles * CYCLE_MS
  await waitForOutcomes(context, nodes, { boundMs, onStep: () => churnDriver.onStep() })
  const accepted = [...nodes.acknowledged.keys()].filter((id) => Number(nodes.keys.get(id)) >= 0)
  const { lost, stranded } = countOutcomes(accepted, nodes)
  const completed = new Set(accepted.flatMap((id) => (outcomeOf(id, nodes) === 'completed' ? nodes.keys.get(id)! : [])))
  const finished = workload.filter(({ id }) => completed.has(String(id)))
  const ran = ranAs(finished, nodes, beganMs)
  const easy = scheduleCentrally(workload, cores, 'easy')
  const estimates = errors.section()
  const submitNodes = [...nodes.submitNodes.values()]
  const sections = {
    jobs: {
      ...metricsOf(ran, cores),
      submitted: workload.length,
      completedShare: ran.length / workload.length,
      lost,
      stranded,
      unaccepted: workload.length - accepted.length,
      medianRunMs: quantile(
        workload.map(({ runMs }) => runMs),
        0.5,
      ),
      cores,
      ...faults.counts,
      homes: submitNodes.length,
      boards: submitNodes.filter(({ isShared }) => isShared).length,
      fenced: nodes.fencedCount,
      takeovers: submitNodes.reduce((sum, { takeoverCount }) => sum + takeoverCount, 0),
      series: series.document,
    },
    fcfs: metricsOf(scheduleCentrally(workload, cores, 'fcfs'), cores),
    easy: metricsOf(easy, cores),
    waits: waitsByKind(ran, easy, (job) => unitsOf(job).count),
    ...(estimates && { estimates }),
  }
  const revived = faults.revive()
  // A controller that takes a job over waits for a silent unit for as long as it may have run.
  await requireAllEnd(context, nodes, { jobsCount: all.length, boundMs: boundMs + simulation.nowMs - beganMs })
  return { ...sections, ...(revived > 0 && { healing: { revived } }) }
}

/** Checks that a grid with all the machines that its jobs need finishes them, and leaves nothing behind. */
async function requireAllEnd(
  context: ScenarioContext,
  nodes: JobNodes,
  { jobsCount, boundMs }: { readonly jobsCount: number; readonly boundMs: number },
): Promise<void> {
  const { simulation } = context
  const hasEnded = (id: JobId): boolean => nodes.logOf(id)?.at(-1)?.type === 'ended'
  const unfinishedCount = (): number => jobsCount - [...nodes.acknowledged.keys()].filter(hasEnded).length
  await passUntilNone(context, unfinishedCount, { what: 'jobs have not ended', boundMs })
  const openCount = jobsCount - nodes.acknowledged.size
  simulation.require('every submission is acknowledged', openCount === 0, `${openCount} jobs were never acknowledged`)
  await simulation.run(SETTLE_MS)
  const neverRun = [...nodes.acknowledged.keys()].find((id) => !hasRun(id, nodes))
  const { state, reason } = (neverRun && viewOf(nodes.logOf(neverRun) ?? [])) || {}
  simulation.require('every job runs to completion', neverRun === undefined, `${neverRun} is ${state}: ${reason}`)
  simulation.require('no internal error occurs', nodes.internalError === undefined, nodes.internalError ?? '')
  const submitNodes = [...nodes.submitNodes.values()]
  const degradedCount = (): number => submitNodes.filter(({ isDegraded }) => isDegraded).length
  await passUntilNone(context, degradedCount, { what: 'job log groups lack a replica', boundMs: CALM_MS })
  simulation.require(
    'lost job log replicas are replaced',
    degradedCount() === 0,
    `${degradedCount()} groups still lack one`,
  )
  // A worker that confirmed a unit before the job log was replicated knows no other controller to ask, so it keeps the
  // allocation until it times out.
  await passUntilNone(context, () => nodes.unstartedCount, {
    what: 'units are confirmed but not started',
    boundMs: CONFIRMED_MS_MAX,
  })
  for (const [name, check] of Object.entries({ ...ALWAYS, ...FINALLY })) {
    const broken = check(nodes)
    simulation.require(name, broken === undefined, broken ?? '')
  }
}

type Submitted = Pick<WorkloadJob, 'id' | 'user' | 'cores' | 'submitMs' | 'runMs' | 'limitMs'>

/**
 * Returns a few single-core jobs that outlast a lease. The scaled workload's jobs are too short to test whether a unit
 * is fenced before it restarts elsewhere. These jobs are excluded from the wait time comparison.
 */
function longJobs(nodesCount: number, durationMs: number): Submitted[] {
  const runMs = durationMs + LEASE_MS + LEASE_STOP_MS
  const count = 1 + Math.ceil(nodesCount * LONG_JOB_SHARE)
  return Array.from({ length: count }, (_, user) => ({ id: -1 - user, user, cores: 1, submitMs: 0, runMs }))
}

/**
 * Reports whether a job finished. A job may be lost only with its submit node, if it started there without a lease
 * before its log was replicated.
 */
function hasRun(id: JobId, nodes: JobNodes): boolean {
  const view = viewOf(nodes.logOf(id) ?? [])
  if (view === undefined) return false
  const { state, units, controller } = view
  if (state === 'lost') return units.some((unit) => unit.state === 'lost' && !unit.leaseMs && unit.node === controller)
  return hasCompleted(view)
}

/**
 * Returns a function that picks a user's submit node. Users mostly stay with one node, even while it is down, until it
 * leaves the grid.
 */
function submitNodePicker({ rng }: Simulation, grid: JobGrid, faults: JobFaults): (user: number) => PeerId {
  const usual = new Map<number, number>()
  // If all nodes are down, retry at node 0 until it is back.
  const any = (): number => grid.draw(1)[0] ?? 0
  return (user) => {
    if (!usual.has(user) || faults.hasLeft(usual.get(user)!)) usual.set(user, any())
    return grid.idAt(rng.real() < ELSEWHERE_SHARE ? any() : usual.get(user)!)
  }
}

function unitsOf(job: Submitted): { readonly count: number; readonly cores: number } {
  const count = Math.ceil(job.cores / UNIT_CORES_MAX)
  return { count, cores: Math.ceil(job.cores / count) }
}

function gangCoresOf(job: Submitted): number {
  const { count, cores } = unitsOf(job)
  return count * cores
}

/** Describes the requests of a log's jobs that this scenario does not model. */
function modelWarnings(workload: readonly WorkloadJob[], file: string | undefined): string[] {
  if (file === undefined) return []
  const report = (isAffected: (job: WorkloadJob) => boolean, text: string): string[] => {
    const count = workload.filter(isAffected).length
    return count === 0 ? [] : [`${file}: ${count} of ${workload.length} jobs ${text}.`]
  }
  return [
    ...report(({ memoryBytes }) => memoryBytes > 0, 'request memory, which was ignored: only cores are scarce here'),
    ...report(({ after }) => after.length > 0, 'depend on other jobs, but were submitted without waiting for them'),
    ...report((job) => gangCoresOf(job) > job.cores, 'got extra cores, so that their gangs have units of equal size'),
  ]
}

function submit(job: Submitted, at: PeerId, nodes: JobNodes): void {
  const { count, cores } = unitsOf(job)
  const description = {
    run: `exit 0 in ${job.runMs}`,
    nodes: count,
    cores,
    ...(job.limitMs !== undefined && { limits: { time: `${Math.ceil(job.limitMs / 1_000)}s` } }),
    retry: { 'node-loss': RETRY_COUNT },
  }
  nodes.submit(at, description, { user: userId(job.user), key: String(job.id) })
}

/**
 * Runs until `openCount` is 0 or the time is up. Polls once per cycle, because checking after every event is too slow.
 */
async function passUntilNone(
  context: ScenarioContext,
  openCount: () => number,
  { what, boundMs }: { readonly what: string; readonly boundMs: number },
): Promise<void> {
  const { simulation, progress } = context
  const beganMs = simulation.nowMs
  let reportedMs = performance.now()
  const report = (): void =>
    progress(`${Math.round((simulation.nowMs - beganMs) / 1_000)} s without faults: ${openCount()} ${what}`)
  while (openCount() > 0 && simulation.nowMs < beganMs + boundMs) {
    await simulation.run(CYCLE_MS)
    if (performance.now() - reportedMs < PROGRESS_INTERVAL_MS) continue
    report()
    reportedMs = performance.now()
  }
  report()
}

function ranAs(workload: readonly WorkloadJob[], nodes: JobNodes, beganMs: number): Scheduled[] {
  const runnings = nodes.runnings()
  return workload.flatMap((job) => {
    const running = runnings.get(String(job.id))
    return running === undefined ? [] : [{ job, readyMs: beganMs + job.submitMs, ...running }]
  })
}

function metricsOf(scheduled: readonly Scheduled[], cores: number): Section {
  const { jobs: ranCount, waitMs, slowdown, utilisation, makespanMs, fairness } = measureSchedule(scheduled, cores)
  return { ran: ranCount, waitMs, slowdown, utilisation, makespanMs, fairness }
}

/** Compares the grid's waiting times with EASY's for each kind of job that occurs, to show which kind starves. */
function waitsByKind(
  grid: readonly Scheduled[],
  easy: readonly Scheduled[],
  nodesCountOf: (job: WorkloadJob) => number,
): Section {
  const rows = Object.entries(KINDS).flatMap(([kind, includes]) => {
    const waitsIn = (schedule: readonly Scheduled[]): number[] =>
      schedule.filter(({ job }) => includes(job, nodesCountOf(job))).map(({ readyMs, startMs }) => startMs - readyMs)
    const [waits, easyWaits] = [waitsIn(grid), waitsIn(easy)]
    if (waits.length === 0) return []
    const row = {
      jobs: waits.length,
      meanMs: mean(waits),
      p99Ms: quantile(waits, 0.99),
      easyMeanMs: mean(easyWaits),
      easyP99Ms: quantile(easyWaits, 0.99),
    }
    return [[kind, row] as const]
  })
  return Object.fromEntries(rows)
}
