import { CONFIRMED_MS_MAX, LEASE_MS, LEASE_STOP_MS } from '../../aem/protocol/base/timing.ts'
import { viewOf, type JobId } from '../../aem/protocol/index.ts'
import type { PeerId } from '../../overlay/env/index.ts'
import type { NodeHost, Simulation } from '../engine/index.ts'
import { ALWAYS, FINALLY, JobNodes, type MachineBugs } from '../jobs/index.ts'
import type { KnownNodes } from '../oracle/index.ts'
import {
  fitWorkload,
  measureSchedule,
  scheduleCentrally,
  type Policy,
  type Scheduled,
  type WorkloadJob,
} from '../workload/index.ts'
import { beginChurn, startCount } from './comings.ts'
import { CYCLE_MS, runCycles, TELL_MS } from './cycles.ts'
import { establish } from './established.ts'
import { DiscoveryGrid } from './grid.ts'
import { grow } from './growth.ts'
import { Misfortunes } from './misfortunes.ts'
import { OracleGrid } from './oracle-grid.ts'
import type { Scenario, Section, Sections, Stage } from './scenario.ts'
import { Series } from './series.ts'

/** So many cores' worth of jobs come for each core: there is a queue all the time. */
const LOAD = 1.2
/** What one unit takes at most: most machines have as many. A wider job has several units, which start together. */
const UNIT_CORES_MAX = 4
/** No job wants more than this share of all cores, nor more units than there are machines for. */
const WIDEST_SHARE = 0.1
/** Of a machine whose population says nothing of cores. */
const CORES = 8
/** Of the jobs of a user, those that are submitted at any node. */
const ELSEWHERE_SHARE = 0.03
/** Jobs that outlast a lease, for each node. */
const LASTING_SHARE = 0.01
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
    churn: '',
    population: 'synthetic',
    latency: 'uniform:1-40',
    loss: '',
    discovery: 'gossip',
    start: 'grown',
  },
  play: (stage) => playJobs(stage),
}

/** `bugs` are for tests to plant. */
export async function playJobs(stage: Stage, bugs: MachineBugs = {}): Promise<Sections> {
  const { simulation, nodesCount, settings } = stage
  const cycles = settings.cycles!
  const nodes = new JobNodes(simulation, bugs)
  const grid = await gather(stage, nodes)
  const cores = grid.up.reduce((sum, index) => sum + coresOf(grid, index), 0)
  const gangCoresMax = UNIT_CORES_MAX * grid.up.filter((index) => coresOf(grid, index) >= UNIT_CORES_MAX).length
  const workload = fitWorkload(settings.workload!, {
    durationMs: cycles * CYCLE_MS,
    cores,
    coresMax: Math.max(UNIT_CORES_MAX, Math.min(gangCoresMax, Math.floor(WIDEST_SHARE * cores))),
    load: LOAD,
  }).map((job) => ({ ...job, cores: unitsOf(job).count * unitsOf(job).cores, after: [] }))
  for (const [name, check] of Object.entries(ALWAYS)) simulation.invariant(name, () => check(nodes), { everyMs: 1_000 })

  const beganMs = simulation.nowMs
  const series = new Series()
  const misfortunes = new Misfortunes(simulation, grid, nodes)
  const homeOf = homesOfUsers(simulation, grid, misfortunes)
  const all = [...workload, ...lastingJobs(nodesCount, cycles * CYCLE_MS)]
  for (const job of all) simulation.act(job.submitMs, () => submit(job, homeOf(job.user), nodes))
  const comings = beginChurn(stage, misfortunes.churned, cycles)
  await runCycles(stage, {
    count: cycles,
    what: `${workload.length} jobs on ${cores} cores of ${nodesCount} nodes`,
    onStart: () => misfortunes.strike(settings.faults!),
    onPiece: () => comings.onPiece(),
    onEnd: (cycle) => {
      const { begun, running, busyCores } = nodes.census()
      const dueCount = all.filter(({ submitMs }) => submitMs < simulation.nowMs - beganMs).length
      series.add(cycle, { waiting: dueCount - begun, running, busyShare: busyCores / cores })
    },
  })
  await misfortunes.end()
  const hasEnded = (id: JobId): boolean => nodes.logOf(id)?.at(-1)?.type === 'ended'
  const unendedCount = (): number => all.length - [...nodes.acknowledged.keys()].filter(hasEnded).length
  await passUntilNone(stage, unendedCount, {
    what: 'jobs have not ended',
    boundMs: CALM_MS + CALM_FACTOR * cycles * CYCLE_MS,
  })
  const openCount = all.length - nodes.acknowledged.size
  simulation.require('who submits is answered', openCount === 0, `${openCount} jobs were never acknowledged`)
  await simulation.run(TIDY_MS)
  const unrun = [...nodes.acknowledged.keys()].find((id) => !hasRun(id, nodes))
  simulation.require('every job runs to its end', unrun === undefined, `${unrun} has not`)
  simulation.require('nothing fails that nobody has foreseen', nodes.mistake === undefined, nodes.mistake ?? '')
  const homes = [...nodes.homes.values()]
  const unmendedCount = (): number => homes.filter(({ isUnmended }) => isUnmended).length
  await passUntilNone(stage, unmendedCount, { what: 'boards lack a member', boundMs: CALM_MS })
  simulation.require('who is gone from a board is replaced', unmendedCount() === 0, `not on ${unmendedCount()} boards`)
  // Who confirmed a unit before its home had a board knows nobody else to ask, and keeps its word for so long.
  await passUntilNone(stage, () => nodes.unstartedCount, {
    what: 'units are only confirmed',
    boundMs: CONFIRMED_MS_MAX,
  })
  for (const [name, check] of Object.entries({ ...ALWAYS, ...FINALLY })) {
    const broken = check(nodes)
    simulation.require(name, broken === undefined, broken ?? '')
  }
  return {
    jobs: {
      ...figuresOf(ranAs(workload, nodes, beganMs), cores),
      submitted: workload.length,
      cores,
      ...misfortunes.counts,
      homes: homes.length,
      boards: homes.filter(({ isShared }) => isShared).length,
      fenced: nodes.fencedCount,
      takeovers: homes.reduce((sum, { takeoverCount }) => sum + takeoverCount, 0),
      series: series.document,
    },
    fcfs: figuresOf(centrally(workload, cores, 'fcfs'), cores),
    easy: figuresOf(centrally(workload, cores, 'easy'), cores),
  }
}

type Submitted = Pick<WorkloadJob, 'id' | 'user' | 'cores' | 'submitMs' | 'runMs' | 'limitMs'>
type Grid = DiscoveryGrid | OracleGrid

/** Nodes that know of each other as much as they will, and have no jobs yet. */
async function gather(stage: Stage, jobNodes: JobNodes): Promise<Grid> {
  const { simulation, settings } = stage
  const nodesCount = startCount(stage)
  const population = settings.population!
  const onStart = (index: number, nodes: KnownNodes, host: NodeHost): void =>
    jobNodes.mount(host, { nodes, cores: coresOf(grid, index) })
  const grid: Grid =
    settings.discovery === 'oracle'
      ? new OracleGrid(simulation, { population, nodesCount, onStart })
      : new DiscoveryGrid(simulation, { population, keepsDisks: true, onStart })
  if (grid instanceof OracleGrid) {
    while (grid.nodesCount < nodesCount) grid.add()
    await simulation.run(CYCLE_MS)
  } else if (settings.start === 'established') await establish(stage, grid, nodesCount)
  else await grow(stage, grid, nodesCount, { growthShare: 1, settleCycles: 12 })
  return grid
}

/**
 * Fitted jobs are over before a lease is, and would never show whether a unit is stopped before it begins elsewhere. These are of one core, few, and
 * left out where waiting is compared.
 */
function lastingJobs(nodesCount: number, durationMs: number): Submitted[] {
  const runMs = durationMs + LEASE_MS + LEASE_STOP_MS
  const count = 1 + Math.ceil(nodesCount * LASTING_SHARE)
  return Array.from({ length: count }, (_, user) => ({ id: -1 - user, user, cores: 1, submitMs: 0, runMs }))
}

/** What ran at its home before there was a board has no lease, and is lost with that. */
function hasRun(id: JobId, nodes: JobNodes): boolean {
  const view = viewOf(nodes.logOf(id) ?? [])
  if (view === undefined) return false
  const { state, units, controller } = view
  if (state === 'lost') return units.some((unit) => unit.state === 'lost' && !unit.leaseMs && unit.node === controller)
  return state === 'done' || units.some(({ exit }) => exit?.kind === 'timeout')
}

/** Where a user submits next: mostly at his usual node, for which he waits when it is down, until that has left the grid. */
function homesOfUsers({ rng }: Simulation, grid: Grid, misfortunes: Misfortunes): (user: number) => PeerId {
  const usual = new Map<number, number>()
  // Where all are down it is tried until the first is back.
  const any = (): number => grid.draw(1)[0] ?? 0
  return (user) => {
    if (!usual.has(user) || misfortunes.hasLeft(usual.get(user)!)) usual.set(user, any())
    return grid.idAt(rng.real() < ELSEWHERE_SHARE ? any() : usual.get(user)!)
  }
}

function coresOf(grid: Grid, index: number): number {
  const { Cores: cores } = grid.attributesAt(index)
  return typeof cores === 'number' ? cores : CORES
}

function unitsOf(job: Submitted): { readonly count: number; readonly cores: number } {
  const count = Math.ceil(job.cores / UNIT_CORES_MAX)
  return { count, cores: Math.ceil(job.cores / count) }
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

/** In the letters of key ids, of which `0` is none. */
function userId(user: number): string {
  return `12D3KooW${String(user).replaceAll('0', 'z').padStart(44, 'u')}`
}

const RETRY_COUNT = 100

/** Looks once a cycle: to look at every job after every event would cost more than the jobs. */
async function passUntilNone(
  stage: Stage,
  openCount: () => number,
  { what, boundMs }: { readonly what: string; readonly boundMs: number },
): Promise<void> {
  const { simulation, progress } = stage
  const beganMs = simulation.nowMs
  let toldMs = performance.now()
  const tell = (): void =>
    progress(`calm for ${Math.round((simulation.nowMs - beganMs) / 1_000)} s: ${openCount()} ${what}`)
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
