import type { JobId } from '../../../aem/protocol/index.ts'
import type { PeerId } from '../../../overlay/env/index.ts'
import { asRoostError } from '../../../overlay/error/index.ts'
import type { Simulation } from '../../engine/index.ts'
import { ALWAYS, JobNodes, userId } from '../../jobs/index.ts'
import { quantile } from '../../metrics/index.ts'
import { drawsFor } from '../../population/index.ts'
import { SHARED_DIRECTORY } from '../assumptions.ts'
import { Series } from '../measurements/series.ts'
import { CYCLE_MS, runCycles } from '../phases/cycles.ts'
import type { Scenario, ScenarioContext, Sections } from '../scenario.ts'
import { buildJobGrid, type JobGrid } from './job-grid.ts'
import { countOutcomes, outcomeOf, waitForOutcomes } from './outcomes.ts'

/** One machine in this many has a user who submits jobs. */
const USER_EVERY = 3
/** How long a daemon repeats a submission while the controller changes. */
const SUBMIT_MS = 30_000
/** A job that has not ended this many run times after the last submission counts as stranded. */
const WAIT_FACTOR = 6
const CHECK_MS = 60_000

/**
 * Every machine leaves for good and without warning after an exponentially distributed session, and a new one takes its
 * place. Users submit jobs with the default settings from their own machines, and move to another once theirs has left.
 * A job counts only if a machine that is up has its results when its user comes for them, one run time after its end.
 */
export const jobSurvival: Scenario = {
  name: 'job-survival',
  summary: 'machines leave for good without warning, submitters included; measures how many jobs complete',
  nodes: { min: 4, max: 2_000, default: 24 },
  settings: {
    cycles: '720',
    session: '2h',
    runtime: '10m',
    copies: '3',
    workload: '100',
    population: 'synthetic',
    latency: 'uniform:1-40',
    loss: '',
    discovery: 'gossip',
  },
  assumptions: [
    SHARED_DIRECTORY,
    'Jobs have no inputs to copy. Their results take up to 1.5 s, and always fit.',
    'A new machine replaces each one that leaves, at once.',
  ],
  play: playSurvival,
}

async function playSurvival(context: ScenarioContext): Promise<Sections> {
  const { simulation, nodesCount, settings, samples } = context
  const [cycles, runMs, submitted] = [settings.cycles!, settings.runtime!, settings.workload!.length]
  context.warnIf?.(
    () =>
      settings.workloadFile !== undefined &&
      `${settings.workloadFile}: only the number of jobs was used. Each job takes one core for --runtime.`,
  )
  const nodes = new JobNodes(simulation, {}, { hasResults: true })
  const unfetchable = fetchResults(simulation, nodes, runMs)
  const grid = await buildJobGrid(context, nodes)
  for (const [name, check] of Object.entries(ALWAYS))
    simulation.invariant(name, () => check(nodes), { everyMs: CHECK_MS })
  beginSessions(context, grid, nodes)
  context.warnIf?.(
    () => grid.nodesCount === nodesCount && 'No machine left, so churn was not measured. Use a shorter --session.',
  )

  const homes = grid.draw(Math.ceil(nodesCount / USER_EVERY))
  const submit = async (user: number): Promise<void> => {
    if (!grid.isUp(homes[user]!)) homes[user] = grid.draw(1)[0]!
    const at: PeerId = grid.idAt(homes[user]!)
    // A refusal is counted as the difference between the submitted and the acknowledged jobs.
    await nodes.submitOnce(at, { run: `exit 0 in ${runMs}` }, userId(user), SUBMIT_MS).catch(asRoostError)
  }
  for (let count = 0; count < submitted; count++) {
    const user = samples.below(homes.length)
    simulation.act(samples.below(cycles * CYCLE_MS), () => void submit(user))
  }
  const series = new Series()
  await runCycles(context, {
    count: cycles,
    what: `${submitted} jobs on ${nodesCount} machines`,
    onEnd: (cycle) => series.add(cycle, { running: nodes.census().running, departures: grid.nodesCount - nodesCount }),
  })
  await simulation.run(SUBMIT_MS)
  await waitForOutcomes(context, nodes, { boundMs: WAIT_FACTOR * Math.max(runMs, CHECK_MS), onStep: () => {} })

  const accepted = [...nodes.acknowledged]
  const ended = countOutcomes(nodes.acknowledged.keys(), nodes)
  const finished = accepted.flatMap(([id]) => (outcomeOf(id, nodes) === 'completed' ? nodes.survivingView(id)! : []))
  const controlled = nodes.controlledOrigins()
  const waitingCount = accepted.filter(
    ([id, origin]) => controlled.has(origin) && nodes.survivingView(id)?.state === 'queued',
  ).length
  context.warnIf?.(
    () =>
      waitingCount > 0 &&
      `Stranded jobs that were only waiting for a free core: ${waitingCount}. Use a smaller --workload, or more --nodes.`,
  )
  // The results of the last jobs have yet to be looked for.
  await simulation.run(runMs)
  simulation.require('no internal error occurs', nodes.internalError === undefined, nodes.internalError ?? '')
  const completed = finished.filter(({ id }) => !unfetchable.has(id))
  const resultsLost = finished.length - completed.length
  const counts = { ...ended, completed: completed.length, lost: ended.lost + resultsLost, resultsLost }
  const delays = completed.map(({ submittedAtMs, endedAtMs }) => (endedAtMs! - submittedAtMs) / runMs)
  return {
    survival: {
      submitted,
      ...counts,
      unaccepted: submitted - accepted.length,
      completedShare: counts.completed / submitted,
      restarted: completed.filter(({ attempt }) => attempt > 1).length,
      delay: { p50: quantile(delays, 0.5), p99: quantile(delays, 0.99) },
      // A job on its submitter's machine survives only if that machine stays for the whole run time.
      localShare: Math.exp(-runMs / settings.session!),
      departures: grid.nodesCount - nodesCount,
      series: series.document,
    },
  }
}

/** Looks for each job's results some time after its end. Returns the jobs that have none then, which it keeps adding to. */
function fetchResults(simulation: Simulation, nodes: JobNodes, delayMs: number): ReadonlySet<JobId> {
  const unfetchable = new Set<JobId>()
  const isOnLiveMachine = (unitId = ''): boolean =>
    nodes.results!.holdersOf(unitId).some((id) => nodes.services.has(id))
  nodes.onEnded = ({ id, units }) => {
    unfetchable.add(id)
    simulation.act(delayMs, () => {
      if (units.every(({ unitId }) => isOnLiveMachine(unitId))) unfetchable.delete(id)
    })
  }
  return unfetchable
}

/** Ends each machine's session with a power cut, for as long as the simulation runs. */
function beginSessions({ simulation, settings }: ScenarioContext, grid: JobGrid, nodes: JobNodes): void {
  const begin = (index: number): void => {
    const sessionMs = -settings.session! * Math.log(1 - drawsFor(simulation.seed, 'session', index).real())
    simulation.act(Math.ceil(sessionMs), () => {
      grid.crash(index)
      nodes.crash(grid.idAt(index), { withPower: true })
      begin(grid.add())
    })
  }
  for (const index of [...grid.up]) begin(index)
}
