import { viewOf, type JobId } from '../../../aem/protocol/index.ts'
import type { Plain } from '../../../overlay/env/index.ts'
import type { Simulation } from '../../engine/index.ts'
import { ALWAYS, FINALLY, usedMs, userId } from '../../jobs/index.ts'
import { mean } from '../../metrics/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { Section } from '../scenario.ts'
import type { Calendar, LongJob, UserRequest } from './calendar.ts'
import { isSteadySince, LabGrid, type Host, type LabOptions } from './lab-grid.ts'
import { LabVolume } from './lab-volume.ts'

/** A request counts as served if it succeeds within this time, without being repeated by its user. */
const REQUEST_MS = 30_000
/** A stricter limit, which a request cannot meet by waiting for the end of a compressed outage. */
const PROMPT_MS = 1_000
/** How long groups may take to move their votes back to a server that has returned. */
const REGROUP_MS = 30_000
/** Once all machines are back, everything must be complete within this time plus the length of the calendar. */
const CALM_MS = 600_000
const START_MS = 1_000
const SHORT_JOB = { run: 'exit 0 in 3000' }

interface Outcome {
  readonly isAtServer: boolean
  readonly areServersConnected: boolean
  readonly isServed: boolean
  readonly tookMs: number
}

/** Plays a calendar under one policy, checks the invariants of jobs and files, and measures work and requests. */
export class LabRun {
  readonly grid: LabGrid
  readonly #calendar: Calendar
  readonly #volume: LabVolume
  readonly #outcomes: Outcome[] = []
  readonly #longJobs = new Map<JobId, LongJob>()

  constructor(simulation: Simulation, calendar: Calendar, options: LabOptions = {}) {
    this.#calendar = calendar
    this.grid = new LabGrid(simulation, calendar, options)
    this.#volume = new LabVolume(this.grid, (kind) => calendar.requests.filter((one) => one.kind === kind).length)
  }

  async play(): Promise<Section> {
    const { grid } = this
    const { simulation, jobs, files, hosts } = grid
    const { durationMs, requests, jobs: longJobs } = this.#calendar
    for (const [name, check] of Object.entries(ALWAYS))
      simulation.invariant(name, () => check(jobs), { everyMs: 1_000 })
    simulation.invariant('no internal error occurs', () => jobs.internalError, { everyMs: 1_000 })
    await simulation.run(START_MS)
    await this.#volume.create()
    const follow = (): Promise<unknown> =>
      Promise.all([
        grid.followCalendar(),
        ...longJobs.map((job) => grid.sleep(job.atMs).then(() => this.#submitLong(job))),
        ...requests.map((request) => grid.sleep(request.atMs).then(() => this.#request(request))),
      ])
    await simulation.runTask(follow, durationMs + CALM_MS)

    // The old policy gives a grid of two only one catalog replica.
    if (!grid.isOldPolicy || hosts.length > 2)
      await this.#waitFor('lost replicas are repaired', () => files.underReplicated)
    for (const [name, check] of Object.entries(FINALLY)) await this.#waitFor(name, () => check(jobs))
    await this.#volume.collectGarbage()
    await this.#volume.verify()
    await simulation.run(START_MS)
    return { ...this.#measureWork(), ...this.#measureRequests() }
  }

  /** Submits a long job at its user's machine or, if that is away, at one that is up. */
  async #submitLong(job: LongJob): Promise<void> {
    const { hosts, isOldPolicy } = this.grid
    const host = [hosts[job.machine]!, ...hosts].find(({ upSinceMs }) => upSinceMs < Infinity)
    if (!host) return
    const resume = job.canResume && !isOldPolicy
    const description = { run: `exit 0 in ${job.runMs}`, nodes: job.nodesCount, ...(resume && { resume }) }
    await this.#measure(host, 'job', this.#submit(host, description, job))
  }

  async #request({ machine, kind }: UserRequest): Promise<void> {
    const host = this.grid.hosts[machine]!
    if (host.upSinceMs === Infinity) return
    if (kind === 'chore') await this.#limit(this.#volume.doChore(host))
    else await this.#measure(host, kind, kind === 'job' ? this.#submit(host, SHORT_JOB) : this.#volume.request(host))
  }

  async #submit(host: Host, description: Plain, longJob?: LongJob): Promise<boolean> {
    const { jobs, hosts } = this.grid
    const id = await jobs.submitOnce(host.id, description, userId(hosts.indexOf(host)), REQUEST_MS)
    if (longJob) this.#longJobs.set(id, longJob)
    return true
  }

  /** Records the outcome of a request that has just begun, unless its own machine leaves meanwhile. */
  async #measure(host: Host, kind: UserRequest['kind'], request: Promise<boolean>): Promise<void> {
    const { simulation, hosts, files, isOldPolicy } = this.grid
    const startMs = simulation.nowMs
    const isServed = (await this.#limit(request)) === true
    if (host.upSinceMs > startMs) return
    const isAtServer = host.availability.kind === 'always'
    const sinceMs = startMs - REGROUP_MS
    // Machines of unknown availability may hold a majority, so they count as servers here.
    const servers = hosts.filter(({ availability }) => availability.kind !== 'sometimes')
    const areServersConnected = servers.every((one) =>
      servers.length === 1 ? one.upSinceMs <= sinceMs : isSteadySince(one, sinceMs),
    )
    this.#outcomes.push({ isAtServer, areServersConnected, isServed, tookMs: simulation.nowMs - startMs })
    if (isServed || isOldPolicy) return
    const failure = `a ${kind} request from ${Math.round(startMs)} ms failed on machine ${hosts.indexOf(host)}`
    if (isAtServer && areServersConnected && servers.every(({ upSinceMs }) => upSinceMs < 0))
      files.reportViolation('machines that sleep never block a server', failure)
    // In a larger grid, the machine that stays may have no replica.
    if (this.grid.isOrderly && host.upSinceMs < 0 && hosts.length <= 3)
      files.reportViolation('clean departures never block the machine that stays', failure)
  }

  /** Returns a request's result, or nothing if it fails or takes too long. */
  #limit<Result>(request: Promise<Result>): Promise<Result | void> {
    return Promise.race([request.catch(() => {}), this.grid.sleep(REQUEST_MS)])
  }

  async #waitFor(invariant: string, findProblem: () => string | undefined): Promise<void> {
    const { simulation } = this.grid
    const untilMs = simulation.nowMs + CALM_MS + this.#calendar.durationMs
    for (let problem = findProblem(); problem !== undefined; problem = findProblem()) {
      simulation.require(invariant, simulation.nowMs < untilMs, problem)
      await simulation.run(CYCLE_MS)
    }
  }

  /** Compares the CPU time that the successful long jobs needed with what all attempts of all long jobs used. */
  #measureWork(): Section {
    const { jobs } = this.grid
    const processes = [...jobs.machines.values()].flatMap(({ started }) => started)
    const attempts = Map.groupBy(processes, ({ order }) => order.jobId)
    const results = [...this.#longJobs].map(([id, { canResume, runMs, nodesCount }]) => {
      const { state, submittedAtMs, endedAtMs = submittedAtMs } = viewOf(jobs.logOf(id)!)!
      return {
        canResume,
        usefulMs: state === 'done' ? runMs * nodesCount : 0,
        cpuMs: sum((attempts.get(id) ?? []).map((process) => usedMs(process))),
        turnaroundMs: endedAtMs - submittedAtMs,
      }
    })
    const shareOf = (some: typeof results): number | null =>
      divide(sum(some.map(({ usefulMs }) => usefulMs)), sum(some.map(({ cpuMs }) => cpuMs)))
    const done = results.filter(({ usefulMs }) => usefulMs > 0)
    return {
      longJobs: results.length,
      failedJobs: results.length - done.length,
      resumableUsefulShare: shareOf(results.filter(({ canResume }) => canResume)),
      otherUsefulShare: shareOf(results.filter(({ canResume }) => !canResume)),
      turnaroundMs: done.length > 0 ? mean(done.map(({ turnaroundMs }) => turnaroundMs)) : null,
    }
  }

  #measureRequests(): Section {
    const shareOf = (some: readonly Outcome[], limitMs = Infinity): number | null =>
      divide(some.filter(({ isServed, tookMs }) => isServed && tookMs <= limitMs).length, some.length)
    const atServers = this.#outcomes.filter(({ isAtServer }) => isAtServer)
    return {
      requests: this.#outcomes.length,
      serverRequests: atServers.length,
      serverFailures: atServers.filter(({ isServed }) => !isServed).length,
      serverServedShare: shareOf(atServers),
      serverPromptShare: shareOf(atServers, PROMPT_MS),
      connectedServedShare: shareOf(atServers.filter(({ areServersConnected }) => areServersConnected)),
      otherServedShare: shareOf(this.#outcomes.filter(({ isAtServer }) => !isAtServer)),
    }
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

function divide(part: number, whole: number): number | null {
  return whole > 0 ? part / whole : null
}
