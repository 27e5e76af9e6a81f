import type { Log, PluginCheck, Gpus } from '../../../overlay/contract/index.ts'
import { asRoostError, type Attributes, type RoostError, type GpuGroup } from '../../../overlay/index.ts'
import { NOT_ACCEPTED, type Capacity, type UnitWait } from '../../protocol/index.ts'
import type { BatchQueue, Listing } from './batch-queue.ts'
import type { Cluster } from './batch-system.ts'

/** The length at which a queued job's wait reason is truncated, because Slurm may list every unavailable host. */
const REASON_CHARS_MAX = 500
/** How often the cluster's GPUs are listed, and a failed trial is repeated. Neither changes often. */
const SLOW_POLL_MS = 60_000

/** The last known state of a cluster. While it is unreachable or accepts no more jobs, no resources are reported as free. */
export class ClusterView {
  readonly #queue: BatchQueue
  readonly #log: Log
  #cluster: Cluster = UNSEEN
  #lastError: RoostError | undefined
  #pendingListing: Promise<Listing | undefined> | undefined
  #jobs: Listing['jobs'] = new Map()
  readonly #frontGpus: Gpus | undefined
  #gpus: readonly GpuGroup[] = []
  #slowPollMs = -Infinity
  /** Why the batch system accepts no more jobs for now. */
  #refusal: string | undefined
  /** The result of a trial submission with the operator's settings. */
  #trial: { readonly problem: string | undefined } | undefined

  /** `frontGpus` are those of this machine. Units cannot use them, so the cluster's are advertised instead. */
  constructor(queue: BatchQueue, log: Log, frontGpus?: Gpus) {
    this.#queue = queue
    this.#log = log
    this.#frontGpus = frontGpus
    frontGpus?.advertise(() => this.#gpus)
  }

  get gpus(): readonly GpuGroup[] {
    return this.#gpus
  }

  get capacity(): Capacity {
    const { cores, memoryBytes } = this.#cluster
    return { cores, memoryBytes }
  }

  /**
   * Lists the jobs, or returns undefined if the batch system is unreachable. Concurrent callers share one listing;
   * commands run in order, so it includes all earlier submissions.
   */
  list(): Promise<Listing | undefined> {
    this.#pendingListing ??= this.#fetchListing().finally(() => (this.#pendingListing = undefined))
    return this.#pendingListing
  }

  /** Records why the batch system accepts no more jobs for now, or that no unit is waiting for it to do so. */
  noteRefusal(message: string | undefined): void {
    this.#refusal = message && oneLine(message)
  }

  /** Explains why a job is queued. Refreshes the listing if the job is not in it yet. */
  async waitOf(label: string): Promise<UnitWait> {
    const system = this.#queue.name
    if (this.#lastError) return { system, reason: 'not responding' }
    const job = this.#jobs.get(label) ?? (await this.list())?.jobs.get(label)
    const {
      reason,
      waitsFor = reason,
      startsAtMs,
    } = job ?? { reason: this.#refusal && `${NOT_ACCEPTED} (${this.#refusal})` }
    return {
      system,
      ...(waitsFor !== undefined && { reason: waitsFor.slice(0, REASON_CHARS_MAX) }),
      ...(startsAtMs !== undefined && { startsAtMs }),
    }
  }

  async refresh(): Promise<void> {
    this.#cluster = (await this.#trackHealth(this.#queue.refresh())) ?? this.#cluster
    const { partition } = this.#cluster
    if (partition === undefined || this.#lastError || performance.now() - this.#slowPollMs < SLOW_POLL_MS) return
    this.#slowPollMs = performance.now()
    if (!this.#trial || this.#trial.problem) this.#trial = { problem: await this.#queue.trySubmission() }
    try {
      this.#gpus = await this.#queue.listGpus(partition)
      this.#frontGpus?.advertise(() => this.#gpus)
    } catch (cause) {
      this.#log.debug({ cause }, "failed to list the cluster's GPUs")
    }
  }

  attributes(): Attributes {
    const { partition, cores, memoryBytes, freeCores, freeMemoryBytes, queuedCount, freeAtMs } = this.#cluster
    const isClosed = this.#lastError !== undefined || this.#refusal !== undefined
    return {
      BatchSystem: this.#queue.name,
      ...(partition !== undefined && { Partition: partition }),
      Cores: cores,
      Memory: memoryBytes,
      FreeCores: isClosed ? 0 : freeCores,
      FreeMemory: isClosed ? 0 : freeMemoryBytes,
      QueuedJobs: queuedCount,
      ...(freeAtMs !== undefined && !isClosed && { WaitTime: secondsUntil(freeAtMs) }),
    }
  }

  check(): PluginCheck {
    const { name } = this.#queue
    const { cores, freeCores, queuedCount, partition } = this.#cluster
    const missing = this.#queue.findMissingPrograms()
    if (missing) return { name, state: 'failed', detail: missing.message, hint: missing.hint }
    if (this.#lastError) {
      const { message, hint = 'running units continue; others wait until the batch system responds' } = this.#lastError
      return { name, state: 'failed', detail: `not responding: ${message}`, hint }
    }
    if (this.#cluster === UNSEEN) return { name, state: 'warning', detail: 'no response yet' }
    if (partition === undefined)
      return {
        name,
        state: 'failed',
        detail: 'no such partition',
        hint: 'set `partition` under `plugins.aem.batch`',
      }
    if (this.#refusal !== undefined)
      return {
        name,
        state: 'warning',
        detail: `no more jobs are accepted for now: ${this.#refusal}`,
        hint: "units wait until there is room; to leave them to other nodes, lower `plugins.aem.cores` to the cluster's limit",
      }
    if (this.#trial?.problem)
      return {
        name,
        state: 'warning',
        detail: `a trial job with one core and no time limit is refused: ${oneLine(this.#trial.problem)}`,
        hint: 'check `account` and `options` under `plugins.aem.batch`',
      }
    const detail = `${freeCores} of ${cores} cores free in ${partition}, ${queuedCount} jobs waiting`
    return { name, state: 'ok', detail }
  }

  async #fetchListing(): Promise<Listing | undefined> {
    const listing = await this.#trackHealth(this.#queue.list())
    this.#jobs = listing?.jobs ?? this.#jobs
    return listing
  }

  async #trackHealth<Answer>(asking: Promise<Answer>): Promise<Answer | undefined> {
    const system = this.#queue.name
    try {
      const answer = await asking
      if (this.#lastError) this.#log.info({ system }, 'the batch system is responding again')
      this.#lastError = undefined
      return answer
    } catch (cause) {
      if (!this.#lastError) this.#log.warn({ system, cause }, 'the batch system is not responding')
      this.#lastError = asRoostError(cause)
      return undefined
    }
  }
}

function oneLine(text: string): string {
  return text.replaceAll('\n', '; ')
}

function secondsUntil(wallMs: number): number {
  return Math.max(0, Math.ceil((wallMs - Date.now()) / 1_000))
}

const UNSEEN: Cluster = {
  partition: undefined,
  cores: 0,
  freeCores: 0,
  hostCores: 0,
  memoryBytes: 0,
  freeMemoryBytes: 0,
  queuedCount: 0,
}
