import { viewOf, type JobId } from '../../../aem/protocol/index.ts'
import type { Plain } from '../../../overlay/env/index.ts'
import type { Simulation } from '../../engine/index.ts'
import { ALWAYS, FINALLY, usedMs, userId } from '../../jobs/index.ts'
import { divide, mean, sum } from '../../metrics/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { Section } from '../scenario.ts'
import type { Calendar, LongJob, UserRequest } from './calendar.ts'
import { measureDelays, type JobHistory } from './job-delay.ts'
import { isSteadySince, LabGrid, type Host, type LabOptions } from './lab-grid.ts'
import { LabVolume } from './lab-volume.ts'
import { PROMPT_MS, ServiceTime } from './service-time.ts'

/** A request counts as served if it succeeds within this time, without being repeated by its user. */
const REQUEST_MS = 30_000
/** How long groups may take to move their votes back to a server that has returned. */
const REGROUP_MS = 30_000
/** Once all machines are back, everything must be complete within this time plus the length of the calendar. */
const CALM_MS = 600_000
/** How long a group's leader may take to hear that a machine is using the group. */
const NOTICE_MS = 2_000
const START_MS = 1_000
const SHORT_JOB = { run: 'exit 0 in 3000' }

interface Outcome {
  readonly isAtServer: boolean
  readonly areServersConnected: boolean
  readonly isServed: boolean
  readonly tookMs: number
}

interface FinishedJob extends JobHistory {
  readonly turnaroundMs: number
}

/** Plays a calendar under one policy, checks the invariants of jobs and files, and measures work and requests. */
export class LabRun {
  readonly grid: LabGrid
  readonly #calendar: Calendar
  readonly #volume: LabVolume
  readonly #serviceTime: ServiceTime
  readonly #outcomes: Outcome[] = []
  readonly #longJobs = new Map<JobId, LongJob>()

  constructor(simulation: Simulation, calendar: Calendar, options: LabOptions = {}) {
    this.#calendar = calendar
    this.grid = new LabGrid(simulation, calendar, options)
    this.#serviceTime = new ServiceTime(this.grid)
    const countOf = (kind: UserRequest['kind']): number => calendar.requests.filter((one) => one.kind === kind).length
    this.#volume = new LabVolume(this.grid, countOf, options.allowsOffline)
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

    await this.#waitFor('offline changes are merged', () => this.#volume.unmerged)
    // The old policy gives a grid of two only one catalog replica.
    if (!grid.isOldPolicy || hosts.length > 2)
      await this.#waitFor('lost replicas are repaired', () => files.underReplicated)
    for (const [name, check] of Object.entries(FINALLY)) await this.#waitFor(name, () => check(jobs))
    await this.#volume.collectGarbage()
    await this.#volume.verify()
    await simulation.run(START_MS)
    const histories = this.#listHistories()
    return {
      ...this.#serviceTime.measure(),
      ...measureDelays(histories),
      ...measureWork(histories),
      ...this.#measureRequests(),
    }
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
    if (kind === 'chore') return this.#limit(this.#volume.doChore(host))
    const request = kind === 'job' ? this.#submit(host, SHORT_JOB) : this.#volume.request(host)
    await this.#serviceTime.sample(host, this.#measure(host, kind, request))
  }

  async #submit(host: Host, description: Plain, longJob?: LongJob): Promise<boolean> {
    const { jobs, hosts } = this.grid
    const id = await jobs.submitOnce(host.id, description, userId(hosts.indexOf(host)), REQUEST_MS)
    if (longJob) this.#longJobs.set(id, longJob)
    return true
  }

  /** Returns whether a request that has just begun is served, and records that unless its machine leaves meanwhile. */
  async #measure(host: Host, kind: UserRequest['kind'], request: Promise<boolean>): Promise<boolean> {
    const startMs = this.grid.simulation.nowMs
    const isServed = (await this.#limit(request)) === true
    if (host.upSinceMs <= startMs) this.#record(host, kind, startMs, isServed)
    return isServed
  }

  #record(host: Host, kind: UserRequest['kind'], startMs: number, isServed: boolean): void {
    const { simulation, hosts, files, isOldPolicy, hasFixedVotes } = this.grid
    const sinceMs = startMs - REGROUP_MS
    const servers = hosts.filter(({ role }) => role === 'server')
    const areConnected = (some: readonly Host[]): boolean =>
      some.every((one) => (some.length === 1 ? one.upSinceMs <= sinceMs : isSteadySince(one, sinceMs)))
    const tookMs = simulation.nowMs - startMs
    this.#outcomes.push({
      isAtServer: servers.includes(host),
      areServersConnected: areConnected(servers),
      isServed,
      tookMs,
    })
    if (isServed || isOldPolicy || hasFixedVotes) return
    const failure = `a ${kind} request from ${Math.round(startMs)} ms failed on machine ${hosts.indexOf(host)}`
    // A machine that was wrongly taken for a server may have left with the vote.
    const voters = hosts.filter((one) => one.firstKind === 'always' || one.availability.current.kind === 'always')
    if (!voters.every(({ upSinceMs }) => upSinceMs < 0)) return
    if (host.firstKind === 'always' && areConnected(voters))
      files.reportViolation('machines that sleep never block a server', failure)
    if (this.grid.isOrderly && host.upSinceMs < 0 && this.#inheritsVotes(host, kind))
      files.reportViolation('clean departures never block the machine that stays', failure)
  }

  /** Returns whether a machine must be served when the others have left. In a larger grid, it may have no replica. */
  #inheritsVotes(host: Host, kind: UserRequest['kind']): boolean {
    const others = this.grid.hosts.filter((one) => one !== host)
    if (others.length !== 2) return others.length < 2
    // The last of three gets a volume's vote only if it was using the volume.
    const aloneFromMs = Math.max(...others.map(({ absences }) => absences[0]?.fromMs ?? Infinity))
    const machine = this.grid.hosts.indexOf(host)
    const isEarlierUse = (one: UserRequest): boolean =>
      one.machine === machine && one.kind === 'file' && one.atMs + NOTICE_MS <= aloneFromMs
    return kind === 'job' || this.#calendar.requests.some(isEarlierUse)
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

  #listHistories(): FinishedJob[] {
    const { jobs, hosts } = this.grid
    const all = hosts.flatMap(({ id, downtimes }) =>
      jobs.machines.get(id)!.started.map((process) => ({ process, downtimes })),
    )
    const attempts = Map.groupBy(all, ({ process }) => process.order.jobId)
    return [...this.#longJobs].map(([id, job]) => {
      const { state, submittedAtMs, endedAtMs = submittedAtMs } = viewOf(jobs.logOf(id)!)!
      return {
        job,
        isDone: state === 'done',
        attempts: attempts.get(id) ?? [],
        turnaroundMs: endedAtMs - submittedAtMs,
      }
    })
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

/** Compares the CPU time that the successful long jobs needed with what all attempts of all long jobs used. */
function measureWork(histories: readonly FinishedJob[]): Section {
  const shareOf = (some: readonly FinishedJob[]): number | null =>
    divide(
      sum(some.map(({ job, isDone }) => (isDone ? job.runMs * job.nodesCount : 0))),
      sum(some.flatMap(({ attempts }) => attempts.map(({ process }) => usedMs(process)))),
    )
  const done = histories.filter(({ isDone }) => isDone)
  return {
    longJobs: histories.length,
    failedJobs: histories.length - done.length,
    resumableUsefulShare: shareOf(histories.filter(({ job }) => job.canResume)),
    otherUsefulShare: shareOf(histories.filter(({ job }) => !job.canResume)),
    turnaroundMs: done.length > 0 ? mean(done.map(({ turnaroundMs }) => turnaroundMs)) : null,
  }
}
