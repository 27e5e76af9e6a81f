import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { submittedIdOf } from '../../protocol/index.ts'
import { labelOf, type BatchQueue, type Listing } from './batch-queue.ts'
import type { BatchRequest } from './batch-system.ts'
import { nameOf, relabel, requestOf, type BatchUnit } from './batch-unit.ts'
import type { ClusterView } from './cluster-view.ts'
import { Gathering } from './batcher.ts'
import { pause } from './pause.ts'
import { arrayScript } from './script.ts'

/** How often a submission is refused, while the batch system answers, until that is believed. */
const REFUSALS_MAX = 2
/** Batch jobs that are still to be cancelled; beyond it the oldest are left to find out by themselves that nobody wants them. */
const UNWANTED_COUNT_MAX = 10_000
/** Of one array. Slurm takes as many where nobody has said otherwise (`MaxArraySize`). */
const TASKS_COUNT_MAX = 1_000

/**
 * Gives units to the batch system, and takes back those that are not wanted any more. A submission that fails may have been received all the
 * same. So a batch job bears the label of its unit, by which it is looked for before the next try; and of two for one unit only the first runs
 * it (script.ts).
 *
 * Elements of an array that come within moments go there as one array, whose jobs are then as good as others: a partition of thousands of cores is
 * filled by a few submissions.
 */
export class Submitter {
  readonly #queue: BatchQueue
  readonly #cluster: ClusterView
  readonly #askMs: number
  readonly #closing: AbortSignal
  readonly #elements: Gathering<Submission>
  /** By label. */
  readonly #unwanted = new Set<string>()

  constructor(
    queue: BatchQueue,
    cluster: ClusterView,
    options: { readonly askMs: number; readonly closing: AbortSignal },
  ) {
    this.#queue = queue
    this.#cluster = cluster
    this.#askMs = options.askMs
    this.#closing = options.closing
    const gathering = { countMax: TASKS_COUNT_MAX, closing: options.closing }
    this.#elements = new Gathering((submissions) => this.#submit(submissions), gathering)
  }

  /** Resolves when the batch system has it, however long that takes, or when it is not to begin any more. Rejects where it surely will not take it. */
  async submit(unit: BatchUnit, { isNew }: { readonly isNew: boolean }): Promise<void> {
    const { array, jobId } = unit.order
    const submission = { unit, isNew }
    if (array === undefined || this.#queue.taskVariable === undefined) return this.#submit([submission])
    return this.#elements.add(submittedIdOf(jobId), submission)
  }

  async #submit(submissions: readonly Submission[]): Promise<void> {
    const failures: unknown[] = []
    let mayBeThere = submissions.some(({ isNew }) => !isNew)
    for (let units = wantedOf(submissions); units.length > 0 && !this.#closing.aborted; units = wantedOf(submissions)) {
      const listing = mayBeThere ? await this.#cluster.list() : undefined
      if (mayBeThere && listing === undefined) {
        failures.length = 0
        await pause(this.#askMs, this.#closing)
        continue
      }
      const missing = units.filter(({ label }) => !listing?.jobs.has(label))
      if (missing.length === 0) return
      if (failures.length === REFUSALS_MAX) return this.#submitAlone(missing, failures[0])
      try {
        return await this.#queue.submit(await this.#requestFor(missing))
      } catch (thrown) {
        failures.push(thrown)
        mayBeThere = true
      }
    }
  }

  /** Where an array is refused it may be for being one. If its first element is refused, too, so are all. */
  async #submitAlone([first, ...others]: readonly BatchUnit[], refusal: unknown): Promise<void> {
    if (others.length === 0) throw refusal
    await this.#submit([{ unit: first!, isNew: true }])
    for (const unit of others) await this.#submit([{ unit, isNew: true }])
  }

  async #requestFor(units: readonly BatchUnit[]): Promise<Omit<BatchRequest, 'isSpread'>> {
    const [first] = units
    const request = requestOf(first!)
    if (units.length === 1) {
      await relabel(first!, nameOf(first!.order))
      return request
    }
    const name = `roost-${submittedIdOf(first!.order.jobId)}.${randomBytes(4).toString('hex')}`
    await Promise.all(units.map((unit, index) => relabel(unit, labelOf(name, index + 1))))
    const script = join(request.directory, 'array-script')
    await writeFile(script, arrayScript(units, this.#queue.taskVariable!), { mode: 0o700 })
    const directory = dirname(request.directory)
    return { ...request, name, script, directory, output: '/dev/null', tasksCount: units.length }
  }

  withdraw({ label }: BatchUnit): void {
    if (this.#unwanted.size === UNWANTED_COUNT_MAX) this.#unwanted.delete(this.#unwanted.values().next().value!)
    this.#unwanted.add(label)
  }

  /** Cancels what was withdrawn and is still there. */
  async clear({ jobs }: Listing): Promise<void> {
    const ids: string[] = []
    for (const label of this.#unwanted) {
      const job = jobs.get(label)
      if (job === undefined || job.state === 'ended') this.#unwanted.delete(label)
      else ids.push(job.id)
    }
    if (ids.length > 0) await this.#queue.cancel(ids).catch(() => undefined)
  }
}

interface Submission {
  readonly unit: BatchUnit
  /** No batch job of it may be there. */
  readonly isNew: boolean
}

/** Those that nobody has stopped meanwhile. */
function wantedOf(submissions: readonly Submission[]): BatchUnit[] {
  return submissions.flatMap(({ unit }) => (unit.state === 'preparing' ? [unit] : []))
}
