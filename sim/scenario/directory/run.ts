/**
 * Measures the job directory, the application directory and job events while nodes come and go. Discovery forms its
 * cells first. Then every node starts the daemon's network stack, services are published, and churn begins.
 */
import { divide, mean, sum } from '../../metrics/index.ts'
import { Series } from '../measurements/series.ts'
import { beginChurn, startCount } from '../phases/churn.ts'
import { CYCLE_MS, PROGRESS_INTERVAL_MS, STEP_COUNT } from '../phases/cycles.ts'
import { grow } from '../phases/growth.ts'
import type { ScenarioContext, Section, Sections } from '../scenario.ts'
import { warnIfNone } from '../warnings.ts'
import { DirectoryGrid } from './grid.ts'
import { Lookups } from './lookups.ts'
import { Services } from './services.ts'
import type { NodeCounts, Testbed } from './testbed.ts'
import { DEADLINE_MS, Watchers } from './watchers.ts'

const SETTLE_CYCLES = 6
/** The cycles without churn in which the nodes connect and publish their first records. */
const WARM_UP_CYCLES = 6
/** A job is submitted this often. */
const JOB_CYCLES = 6
/** Every so many lookups, a job's signed record is read as well. */
const LOOKUPS_PER_RECORD = 20
/** The longest wait for the last lookups and events. Churn continues meanwhile. */
const DRAIN_CYCLES = DEADLINE_MS / CYCLE_MS + 1

export async function playDirectory(context: ScenarioContext, testbed: Testbed): Promise<Sections> {
  const { simulation, settings } = context
  const { cycles = 1, lookups: lookupsCount = 1, kill } = settings
  const grid = new DirectoryGrid(context, testbed)
  await formCells(context, grid)
  const services = new Services(grid, simulation.rng)
  const lookups = new Lookups(grid, services, simulation.rng)
  const watchers = new Watchers(grid, services, simulation.rng)
  const report = throttled(context.progress)
  const runCycle = async (what: string, onStep?: () => void): Promise<void> => {
    for (let step = 0; step < STEP_COUNT; step++) {
      onStep?.()
      services.maintain()
      watchers.maintain()
      await grid.advance(CYCLE_MS / STEP_COUNT)
      report(what)
    }
  }
  for (let cycle = 1; cycle <= WARM_UP_CYCLES; cycle++) await runCycle(`starting: cycle ${cycle} of ${WARM_UP_CYCLES}`)

  const before = { ...testbed.totals, counts: grid.allCounts() }
  const churn = beginChurn(context, grid, cycles + DRAIN_CYCLES)
  const traffic: number[] = []
  let stepsCount = 0
  let startedCount = 0
  let nodeSeconds = 0
  for (let cycle = 1; cycle <= cycles; cycle++) {
    const { sentBytes } = testbed.totals
    if (cycle === kill?.cycle) warnIfNone(context, '--kill', grid.kill(kill.share))
    if (cycle % JOB_CYCLES === 0) services.submitAny()
    watchers.emit(cycle)
    await runCycle(`cycle ${cycle} of ${cycles}: ${lookups.tally}`, () => {
      churn.onStep()
      const dueCount = Math.floor((lookupsCount * ++stepsCount) / (cycles * STEP_COUNT))
      for (; startedCount < dueCount; startedCount++) {
        lookups.start(startedCount % 2 === 0 ? 'job' : 'application', cycle)
        if (startedCount % LOOKUPS_PER_RECORD === 0) lookups.start('record', cycle)
      }
    })
    const seconds = (grid.upCount * CYCLE_MS) / 1_000
    traffic.push(divide(testbed.totals.sentBytes - sentBytes, seconds) ?? 0)
    nodeSeconds += seconds
  }
  const routing = {
    ...routingOf(grid, before.counts),
    bytesPerNodePerSecond: divide(testbed.totals.sentBytes - before.sentBytes, nodeSeconds),
    connectionsPerNodePerMinute: divide(testbed.totals.connectionsCount - before.connectionsCount, nodeSeconds / 60),
  }
  const turnover = { departures: grid.departuresCount, failovers: services.failoversCount }
  for (let cycle = 0; cycle < DRAIN_CYCLES && !(lookups.isDone && watchers.isDone); cycle++)
    await runCycle('waiting for the last answers', () => churn.onStep())

  const series = new Series()
  for (const [index, bytesPerNodePerSecond] of traffic.entries()) {
    const cycle = index + 1
    const [successShare, pushedShare] = [lookups.successShareIn(cycle), watchers.pushedShareIn(cycle)]
    series.add(cycle, { successShare, pushedShare, bytesPerNodePerSecond })
  }
  const sections = {
    directory: { ...lookups.summary('job', 'application'), ...turnover, series: series.document },
    jobLookups: lookups.summary('job'),
    applicationLookups: lookups.summary('application'),
    jobRecords: lookups.summary('record'),
    jobEvents: watchers.summary(),
    routing,
  }
  addWarnings(context, sections, testbed)
  return sections
}

/** Grows the grid until discovery has split it, unless it fits in one cell. */
async function formCells(context: ScenarioContext, grid: DirectoryGrid): Promise<void> {
  const cellCountMax = context.settings.tuning?.selection.cellCountMax ?? Infinity
  const isSettled = (): boolean =>
    grid.upCount <= cellCountMax || grid.up.every((index) => grid.discoveryAt(index).hasSeveralCells?.())
  await grow(context, grid, startCount(context), { growthShare: 0.2, settleCycles: SETTLE_CYCLES, isSettled })
}

function routingOf(grid: DirectoryGrid, before: readonly NodeCounts[]): Section {
  const after = grid.allCounts()
  const total = (name: keyof NodeCounts): number =>
    sum(after.map((counts) => counts[name])) - sum(before.map((counts) => counts[name]))
  const lookupCount = total('lookupCount')
  return {
    lookups: lookupCount,
    hops: divide(total('hopCount'), lookupCount),
    multiHopShare: divide(total('multiHopCount'), lookupCount),
    requests: divide(total('requestCount'), lookupCount),
    tableSize: mean(grid.members.map(({ node }) => node.counts.tableCount)),
    cellSize: mean(
      grid.up.map(
        (index) =>
          grid
            .discoveryAt(index)
            .list()
            .filter(({ state }) => state === 'alive').length,
      ),
    ),
  }
}

function addWarnings(context: ScenarioContext, { directory, routing }: Sections, testbed: Testbed): void {
  const { uncaughtErrors } = testbed.totals
  const warnings = [
    directory?.['count'] === 0 && 'No lookup finished, so the directory was not measured. Use more --lookups.',
    !routing?.['multiHopShare'] &&
      'No lookup took more than one hop, so routing was not tested. Use more --nodes, or set a smaller cell size with --protocol.',
    uncaughtErrors.length > 0 && `Uncaught errors in nodes: ${uncaughtErrors.length}. The first: ${uncaughtErrors[0]}`,
  ]
  for (const warning of warnings) context.warnIf?.(() => warning)
}

/** Limits progress lines by real time, of which `process.uptime` is the only source in the testbed's thread. */
function throttled(progress: (text: string) => void): (text: string) => void {
  let reportedS = process.uptime()
  return (text) => {
    if (process.uptime() - reportedS < PROGRESS_INTERVAL_MS / 1_000) return
    reportedS = process.uptime()
    progress(text)
  }
}
