import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  EXIT_CODES,
  isFinal,
  jobNumberOf,
  parseElementId,
  SIGNAL_NUMBERS,
  submittedIdOf,
  type JobState,
} from '../../protocol/index.ts'
import { NEXTFLOW_LABEL } from '../../description/index.ts'
import type { Job, JobSummary } from '../../service/index.ts'
import { findJob, readingHeaders, requestJson } from '../../client/index.ts'
import { SLURM_STATES, slurmStateOf, type SlurmState } from './states.ts'
import { CLUSTER_NAME } from '../../slurm/index.ts'

/** What the rows of one listing share. */
export interface Listing {
  readonly context: CommandContext
  /** The member id of the user. */
  readonly me: string
  readonly nodeName: (id: string) => string
  readonly userName: (id: string) => string
  readonly descriptions: Map<string, Promise<Job['description']>>
  /** Fetches the start estimates of all waiting jobs, once. */
  readonly estimates: () => Promise<ReadonlyMap<string, JobSummary['estimate']>>
}

/** One element of an array, or with `indexes`, all that are in one state. */
interface Part {
  readonly id: string
  readonly state: JobState
  readonly indexes?: string
}

/**
 * A job as one line of squeue or sacct. Engines poll for little more than ids and states, which the job list has, so
 * everything else is fetched only if a column asks for it.
 */
export class JobRow {
  readonly id: string
  /** The job, or for a part of an array, the array. */
  readonly listed: Job | JobSummary
  readonly #listing: Listing
  readonly #part: Part | undefined
  #job: Promise<Job> | undefined

  constructor(listing: Listing, listed: Job | JobSummary, part?: Part) {
    this.id = part?.id ?? listed.id
    this.listed = listed
    this.#listing = listing
    this.#part = part
    if ('units' in listed && this.id === listed.id) this.#job = Promise.resolve(listed)
  }

  /** The value of `SLURM_JOB_ID`. */
  get number(): number {
    return jobNumberOf(this.id)
  }

  get arrayNumber(): number {
    return jobNumberOf(submittedIdOf(this.id))
  }

  get user(): string {
    return this.#listing.userName(this.listed.owner)
  }

  get partition(): string {
    return this.listed.queue ?? CLUSTER_NAME
  }

  get hasEnded(): boolean {
    return isFinal(this.#state)
  }

  get isPending(): boolean {
    return SLURM_STATES[this.#state] === 'PENDING'
  }

  get #state(): JobState {
    return (this.#part ?? this.listed).state
  }

  /** Returns the array indexes, such as `7` or `8-20%5`, or undefined outside an array. */
  async indexes(): Promise<string | undefined> {
    const indexes = this.#part?.indexes
    if (indexes === undefined) return parseElementId(this.id)?.element.toString()
    const atOnce = (await this.description())?.array?.atOnce
    return atOnce ? `${indexes}%${atOnce}` : indexes
  }

  /** Returns `NUMBER`, `NUMBER_7` or `NUMBER_[8-20]`. */
  async label(): Promise<string> {
    const indexes = await this.indexes()
    if (indexes === undefined) return String(this.number)
    return `${this.arrayNumber}_${this.#part?.indexes ? `[${indexes}]` : indexes}`
  }

  async state(): Promise<SlurmState> {
    const state = slurmStateOf(this.#state, this.listed)
    if (state === 'COMPLETING') return state
    // Nextflow takes a task for lost if it is pending after it has run.
    if (this.listed.labels[NEXTFLOW_LABEL.name] === NEXTFLOW_LABEL.value && (await this.#awaitsRestart()))
      return 'SUSPENDED'
    const wasKilled = this.#state === 'failed' && (await this.#summary()).exitCode === EXIT_CODES.killed
    const isOutOfMemory = wasKilled && (await this.job()).units.some(({ exit }) => exit?.kind === 'oom')
    return isOutOfMemory ? 'OUT_OF_MEMORY' : state
  }

  /** Returns Slurm's word for why the job waits or has failed. `roost why` gives the details. */
  async reason(): Promise<string> {
    if (this.listed.interruption === 'frozen' && slurmStateOf(this.#state, this.listed) === 'SUSPENDED') return 'Frozen'
    if (!this.isPending) return END_REASONS[await this.state()] ?? 'None'
    if (this.#state === 'matched' || this.#state === 'staging-in') return 'None'
    const job = 'units' in this.listed ? this.listed : await this.job()
    // An element that has never started waits for what its array waits for.
    const waiting =
      parseElementId(job.id) && job.attempt === 0 ? await findJob(this.#listing.context, submittedIdOf(job.id)) : job
    const { held, awaited = {}, isEligible, array } = waiting
    if (held) return 'JobHeldUser'
    const description = await this.description()
    if (description?.after?.some(({ job }) => !(job in awaited))) return 'Dependency'
    if (description?.beginMs && description.beginMs > Date.now()) return 'BeginTime'
    if (description?.singleton && !isEligible) return 'Dependency'
    const runningCount = array?.groups.find(({ state }) => state === 'running')?.count ?? 0
    return runningCount >= (description?.array?.atOnce ?? Infinity) ? 'JobArrayTaskLimit' : 'Resources'
  }

  /** Returns the times of the latest attempt. */
  async times(): Promise<{ startMs: number | undefined; endMs: number | undefined; elapsedMs: number }> {
    if (this.isPending) return { startMs: undefined, endMs: undefined, elapsedMs: 0 }
    const { units, endedAtMs: endMs } = await this.job()
    const startMs = units[0]?.startedAtMs
    return { startMs, endMs, elapsedMs: startMs === undefined ? 0 : Math.max(0, (endMs ?? Date.now()) - startMs) }
  }

  /** Returns the actual or expected start. */
  async startMs(): Promise<number | undefined> {
    const atMs = (await this.estimate())?.atMs
    return atMs === undefined ? (await this.times()).startMs : Math.max(atMs, Date.now())
  }

  async estimate(): Promise<JobSummary['estimate']> {
    return this.isPending ? (await this.#listing.estimates()).get(this.id) : undefined
  }

  /** Returns `STATUS:SIGNAL` of the job's command. */
  async exitCode(): Promise<string> {
    if (!this.hasEnded || this.#state === 'done') return '0:0'
    const { units, exitCode = 0 } = await this.job()
    const exit = units[0]?.exit
    if (exit?.kind === 'signalled') return `0:${SIGNAL_NUMBERS[exit.signal] ?? 0}`
    if (exit?.kind === 'timeout') return '0:15'
    if (exit?.kind === 'oom') return '0:125'
    return this.#state === 'cancelled' && !exit ? '0:0' : `${exitCode}:0`
  }

  async nodes(): Promise<string[]> {
    if (this.isPending) return []
    return (await this.job()).units.flatMap(({ node }) => (node ? [this.#listing.nodeName(node)] : []))
  }

  async nodesCount(): Promise<number> {
    return (await this.job()).units.length || ((await this.description())?.nodes ?? 1)
  }

  /** Returns what the job asked for, or undefined if it is another member's. */
  async request(): Promise<
    { cpus: number; tasks: number; memoryBytes: number; limitMs: number | undefined } | undefined
  > {
    const description = await this.description()
    if (!description) return undefined
    const { nodes, cores, tasks, limits, memoryBytes = limits.memoryBytes ?? 0 } = description
    return { cpus: nodes * cores, tasks: tasks?.count ?? nodes, memoryBytes, limitMs: limits.timeMs }
  }

  /** Formats the time limit, less `usedMs`. */
  async timeLimit(format: (ms: number) => string, usedMs = 0): Promise<string | undefined> {
    const request = await this.request()
    return request && (request.limitMs === undefined ? 'UNLIMITED' : format(Math.max(0, request.limitMs - usedMs)))
  }

  async workDir(): Promise<string | undefined> {
    const { stage, workdir } = (await this.description()) ?? {}
    return stage?.directory && (workdir ? `${stage.directory}/${workdir}` : stage.directory)
  }

  job(): Promise<Job> {
    return (this.#job ??= findJob(this.#listing.context, this.id))
  }

  /** Returns the job's description, which only its owner may read. */
  async description(): Promise<Job['description']> {
    const { context, me, descriptions } = this.#listing
    if (this.listed.owner !== me) return undefined
    // An element that has started keeps the terms that it had then, or has its own.
    const isOwn = 'hasUpdatedElements' in this.listed || this.listed.id === this.id
    const id = isOwn ? this.id : submittedIdOf(this.id)
    const fetch = async (): Promise<Job['description']> =>
      (await requestJson<Job>(context, `/jobs/${id}`, { headers: await readingHeaders(context, id) })).description
    if (!descriptions.has(id)) descriptions.set(id, fetch())
    return descriptions.get(id)
  }

  async #awaitsRestart(): Promise<boolean> {
    if (!this.isPending) return false
    const { attempt, state } = await this.job()
    // An attempt is counted once it has been placed.
    return attempt > (['submitted', 'queued', 'held'].includes(state) ? 0 : 1)
  }

  async #summary(): Promise<Job | JobSummary> {
    return this.#part ? this.job() : this.listed
  }
}

const END_REASONS: Partial<Record<SlurmState, string>> = {
  FAILED: 'NonZeroExitCode',
  TIMEOUT: 'TimeLimit',
  NODE_FAIL: 'NodeDown',
  OUT_OF_MEMORY: 'OutOfMemory',
}
