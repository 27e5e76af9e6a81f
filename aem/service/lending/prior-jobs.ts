import { BoundedMap } from '../../../overlay/index.ts'
import { bytesText, type JobId } from '../../protocol/index.ts'

/** How many jobs are remembered for each resource. An older one counts as new. */
const PRIOR_COUNT_MAX = 1_000

interface PriorJob {
  /** What the job used when it had to leave, or 0. */
  readonly neededBytes: number
  /** Whether the job has had to leave since the limit was last lowered. */
  readonly hasLeft: boolean
}

/** The current use of a limit. */
interface Occupancy {
  /** What the limit leaves for running units. */
  readonly limitBytes: number
  readonly units: readonly { readonly jobId: JobId; readonly bytes: number }[]
}

/**
 * Remembers the jobs that were running when the owner lowered the lent memory or disk space. Such a job is not at fault
 * if it exceeds the limit, in any attempt. It moves instead of being killed, and may return once its measured use fits.
 */
export class PriorJobs {
  readonly #resource: 'memory' | 'disk'
  readonly #jobs = new BoundedMap<JobId, PriorJob>(PRIOR_COUNT_MAX)
  #limitBytes = Infinity

  constructor(resource: 'memory' | 'disk') {
    this.#resource = resource
  }

  /** Notes the owner's current limit, and the jobs that run under it. */
  noteLimit(limitBytes: number, running: readonly JobId[]): void {
    const isLowered = limitBytes < this.#limitBytes
    for (const jobId of isLowered ? running : []) {
      const { neededBytes = 0 } = this.#jobs.get(jobId) ?? {}
      this.#jobs.renew(jobId, { neededBytes, hasLeft: false })
    }
    this.#limitBytes = limitBytes
  }

  /**
   * Notes what a job used when it had to leave. `doubtfulBytes` may belong to other jobs, so they count only if the job
   * has to leave again. Ignores a job that came after the limit.
   */
  noteMove(jobId: JobId, bytes: number, doubtfulBytes = 0): void {
    const job = this.#jobs.get(jobId)
    if (!job) return
    const neededBytes = Math.max(job.neededBytes, job.hasLeft ? bytes + doubtfulBytes : bytes)
    this.#jobs.renew(jobId, { ...job, neededBytes, hasLeft: true })
  }

  has(jobId: JobId): boolean {
    return this.#jobs.has(jobId)
  }

  /** Returns why a job that had to leave may not return yet, if it may not. */
  blockerOf(jobId: JobId, occupancy: () => Occupancy): string | undefined {
    const neededBytes = this.#neededBy(jobId)
    if (neededBytes === 0) return undefined
    const { limitBytes, units } = occupancy()
    // A job that has just returned has yet to grow to its size.
    const freeBytes = units
      .filter((unit) => unit.jobId !== jobId)
      .reduce((left, unit) => left - Math.max(unit.bytes, this.#neededBy(unit.jobId)), limitBytes)
    if (neededBytes <= freeBytes) return undefined
    return `the job used ${bytesText(neededBytes)} of ${this.#resource} here, and the machine now has less to lend`
  }

  #neededBy(jobId: JobId): number {
    return this.#jobs.get(jobId)?.neededBytes ?? 0
  }
}
