import type { JobId } from '../../aem/protocol/index.ts'
import { ALWAYS, FINALLY, JobNodes } from '../jobs/index.ts'
import {
  fitWorkload,
  measureSchedule,
  scheduleCentrally,
  type Policy,
  type Scheduled,
  type WorkloadJob,
} from '../workload/index.ts'
import { CYCLE_MS, runCycles, TELL_MS } from './cycles.ts'
import { establish } from './established.ts'
import { DiscoveryGrid } from './grid.ts'
import { grow } from './growth.ts'
import { Misfortunes } from './misfortunes.ts'
import type { Scenario, Section, Stage } from './scenario.ts'
import { Series } from './series.ts'

/** So many cores' worth of jobs come for each core: there is a queue all the time. */
const LOAD = 1.2
/** What one unit takes at most: most machines have as many. A wider job has several units, which start together. */
const UNIT_CORES_MAX = 4
/** No job wants more than this share of all cores, nor more units than there are machines for. */
const WIDEST_SHARE = 0.1
/** Of a machine whose population says nothing of cores. */
const CORES = 8
/** When nothing goes wrong any more, all jobs must have ended within this, or as many times the time in which they came. */
const CALM_MS = 600_000
const CALM_FACTOR = 4
/** After the last has ended, what nodes still owe each other is told. */
const TIDY_MS = 60_000

/**
 * People submit jobs at nodes of a grid that finds room for them over its own overlay, while daemons crash, machines lose their power or
 * stand still, clocks jump and the network splits. No acknowledged job may be lost, no unit run twice, no core be promised twice.
 * How long jobs wait is held against what one scheduler that knows everything would make of the same jobs on one machine of as many cores.
 */
export const jobs: Scenario = {
  name: 'jobs',
  summary: 'jobs are submitted all over a grid in trouble: is one lost or run twice, and how long do they wait',
  nodes: { min: 4, max: 10_000, default: 50 },
  settings: {
    cycles: '24',
    workload: '1000',
    faults: '0.02',
    population: 'synthetic',
    latency: 'uniform:1-40',
    loss: '',
    start: 'grown',
  },

  async play(stage) {
    const { simulation, nodesCount, settings } = stage
    const cycles = settings.cycles!
    const nodes = new JobNodes(simulation)
    const grid = new DiscoveryGrid(simulation, {
      population: settings.population!,
      keepsDisks: true,
      onStart: (index, discovery, host) => nodes.mount(host, { discovery, cores: coresOf(grid, index) }),
    })
    if (settings.start === 'established') await establish(stage, grid, nodesCount)
    else await grow(stage, grid, nodesCount, { growthShare: 1, settleCycles: 12 })
    const cores = grid.up.reduce((sum, index) => sum + coresOf(grid, index), 0)
    const gangCoresMax = UNIT_CORES_MAX * grid.up.filter((index) => coresOf(grid, index) >= UNIT_CORES_MAX).length
    const workload = fitWorkload(settings.workload!, {
      durationMs: cycles * CYCLE_MS,
      cores,
      coresMax: Math.max(UNIT_CORES_MAX, Math.min(gangCoresMax, Math.floor(WIDEST_SHARE * cores))),
      load: LOAD,
    }).map((job) => ({ ...job, cores: unitsOf(job).count * unitsOf(job).cores, after: [] }))
    for (const [name, check] of Object.entries(ALWAYS))
      simulation.invariant(name, () => check(nodes), { everyMs: 1_000 })

    const beganMs = simulation.nowMs
    const series = new Series()
    for (const job of workload) simulation.act(job.submitMs, () => submit(job, grid, nodes))
    const misfortunes = new Misfortunes(simulation, grid, nodes)
    await runCycles(stage, {
      count: cycles,
      what: `${workload.length} jobs on ${cores} cores of ${nodesCount} nodes`,
      onStart: () => misfortunes.strike(settings.faults!),
      onEnd: (cycle) => {
        const { begun, running, busyCores } = nodes.census()
        const dueCount = workload.filter(({ submitMs }) => submitMs < simulation.nowMs - beganMs).length
        series.add(cycle, { waiting: dueCount - begun, running, busyShare: busyCores / cores })
      },
    })
    misfortunes.end()
    const hasEnded = (id: JobId): boolean => nodes.logOf(id)?.at(-1)?.type === 'ended'
    const unendedCount = (): number => workload.length - [...nodes.acknowledged.keys()].filter(hasEnded).length
    await passUntilEnded(stage, unendedCount, CALM_MS + CALM_FACTOR * cycles * CYCLE_MS)
    const openCount = workload.length - nodes.acknowledged.size
    simulation.demand('who submits is answered', openCount === 0, `${openCount} jobs were never acknowledged`)
    await simulation.run(TIDY_MS)
    for (const [name, check] of Object.entries({ ...ALWAYS, ...FINALLY })) {
      const broken = check(nodes)
      simulation.demand(name, broken === undefined, broken ?? '')
    }
    return {
      jobs: {
        ...figuresOf(ranAs(workload, nodes, beganMs), cores),
        submitted: workload.length,
        cores,
        ...misfortunes.counts,
        series: series.document,
      },
      fcfs: figuresOf(centrally(workload, cores, 'fcfs'), cores),
      easy: figuresOf(centrally(workload, cores, 'easy'), cores),
    }
  },
}

function coresOf(grid: DiscoveryGrid, index: number): number {
  const { Cores: cores } = grid.attributesAt(index)
  return typeof cores === 'number' ? cores : CORES
}

function unitsOf(job: WorkloadJob): { readonly count: number; readonly cores: number } {
  const count = Math.ceil(job.cores / UNIT_CORES_MAX)
  return { count, cores: Math.ceil(job.cores / count) }
}

function submit(job: WorkloadJob, grid: DiscoveryGrid, nodes: JobNodes): void {
  // Where all are down it is tried until the first is back.
  const [at = 0] = grid.draw(1)
  const { count, cores } = unitsOf(job)
  const description = {
    run: `exit 0 in ${job.runMs}`,
    nodes: count,
    cores,
    ...(job.limitMs !== undefined && { limits: { time: `${Math.ceil(job.limitMs / 1_000)}s` } }),
    retry: { 'node-loss': RETRY_COUNT },
  }
  nodes.submit(grid.idAt(at), description, { user: userId(job.user), key: String(job.id) })
}

/** In the letters of key ids, of which `0` is none. */
function userId(user: number): string {
  return `12D3KooW${String(user).replaceAll('0', 'z').padStart(44, 'u')}`
}

const RETRY_COUNT = 100

/** Looks once a cycle: to look at every job after every event would cost more than the jobs. */
async function passUntilEnded(stage: Stage, openCount: () => number, boundMs: number): Promise<void> {
  const { simulation, progress } = stage
  const beganMs = simulation.nowMs
  let toldMs = performance.now()
  const tell = (): void =>
    progress(`calm for ${Math.round((simulation.nowMs - beganMs) / 1_000)} s: ${openCount()} jobs have not ended`)
  while (openCount() > 0 && simulation.nowMs < beganMs + boundMs) {
    await simulation.run(CYCLE_MS)
    if (performance.now() - toldMs < TELL_MS) continue
    tell()
    toldMs = performance.now()
  }
  tell()
}

function ranAs(workload: readonly WorkloadJob[], nodes: JobNodes, beganMs: number): Scheduled[] {
  const runnings = nodes.runnings()
  return workload.flatMap((job) => {
    const running = runnings.get(String(job.id))
    return running === undefined ? [] : [{ job, readyMs: beganMs + job.submitMs, ...running }]
  })
}

function centrally(workload: readonly WorkloadJob[], cores: number, policy: Policy): Scheduled[] {
  return scheduleCentrally(workload, cores, policy)
}

function figuresOf(scheduled: readonly Scheduled[], cores: number): Section {
  const { jobs: ranCount, waitMs, slowdown, utilisation, makespanMs, fairness } = measureSchedule(scheduled, cores)
  return { ran: ranCount, waitMs, slowdown, utilisation, makespanMs, fairness }
}
