import { asRoostError, BoundedMap, RoostError } from '../../../overlay/index.ts'
import { savedUnits, type JobId, type JobView } from '../../protocol/index.ts'
import type { SavingJob } from '../http/index.ts'

/** How many answers of controllers are remembered. A forgotten job is asked about again. */
const ANSWERS_COUNT_MAX = 10_000

export interface JobSources {
  /** Returns a job that this node controls or whose log it replicates. */
  readonly view: (jobId: JobId) => JobView | undefined
  /** Asks a job's controller about it. */
  readonly lookUp: (jobId: JobId) => Promise<SavingJob>
}

/** Returns what a node must know about a job to keep its snapshots. All of it is public. */
export function savingJobOf(view: JobView): SavingJob {
  const { owner, controller, state, endedAtMs, lastNumber, checkpoints, description, units, unsaved } = view
  const savers = [savedUnits(view), unsaved?.units ?? []].flatMap((list) =>
    list.flatMap(({ unitId, node }, place) => (unitId && node ? [{ unitId, node, place }] : [])),
  )
  return {
    ...{ owner, controller, state, endedAtMs, lastNumber, savers },
    checkpoints: checkpoints as SavingJob['checkpoints'],
    isCheckpointed: description.checkpoint !== undefined,
    workers: units.flatMap(({ node }) => node ?? []),
  }
}

/** Knows the jobs whose snapshots this node keeps, from its replica of their logs or else from their controllers. */
export class KnownJobs {
  readonly #sources: JobSources
  readonly #answers = new BoundedMap<JobId, SavingJob>(ANSWERS_COUNT_MAX)
  readonly #unheardOf = new BoundedMap<JobId, true>(ANSWERS_COUNT_MAX)

  constructor(sources: JobSources) {
    this.#sources = sources
  }

  /** Returns the newest state of a job that this node has seen. */
  get(jobId: JobId): SavingJob | undefined {
    const [view, answer] = [this.#sources.view(jobId), this.#answers.get(jobId)]
    return !view || (answer && answer.lastNumber > view.lastNumber) ? answer : savingJobOf(view)
  }

  /** Returns whether the last question about a job was answered, but nobody knew it. */
  isUnheardOf(jobId: JobId): boolean {
    return this.#unheardOf.has(jobId) && this.#sources.view(jobId) === undefined
  }

  async ask(jobId: JobId): Promise<SavingJob> {
    this.#unheardOf.delete(jobId)
    try {
      const job = await this.#sources.lookUp(jobId)
      this.#answers.renew(jobId, job)
      return job
    } catch (thrown) {
      if (asRoostError(thrown).code === 'JOB_NOT_FOUND') this.#unheardOf.renew(jobId, true)
      throw thrown
    }
  }

  /** Returns a job that allows a request. Throws `DENIED` with `refusal` only if its controller agrees. */
  async require(jobId: JobId, allows: (job: SavingJob) => boolean, refusal: string): Promise<SavingJob> {
    const known = this.get(jobId)
    if (known && allows(known)) return known
    const job = await this.ask(jobId)
    if (allows(job)) return job
    throw new RoostError('DENIED', refusal)
  }
}
