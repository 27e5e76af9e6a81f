import { randomBytes } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { asRoostError, BoundedMap } from '../../../overlay/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import { hasEnded } from '../unit.ts'
import { labelOf, type BatchQueue, type Listing } from './batch-queue.ts'
import type { BatchJob, BatchRequest } from './batch-system.ts'
import { nameOf, relabel, requestOf, type BatchUnit } from './batch-unit.ts'
import type { ClusterView } from './cluster-view.ts'
import { pause } from './pause.ts'
import { arrayScript } from './script.ts'

/** How many times in a row a reachable batch system must reject a unit before it fails. */
const REFUSALS_MAX = 2
/**
 * Maximum number of pending cancellations. Beyond it the oldest are dropped; those jobs exit by themselves when they
 * start.
 */
const UNWANTED_COUNT_MAX = 10_000
/** The largest batch array, which fits Slurm's default `MaxArraySize`. */
const TASKS_COUNT_MAX = 1_000
/** How long to wait for another element of an array. */
const NEXT_MS = 200
/** The longest delay for the first element. */
const FIRST_MS_MAX = 3_000

/**
 * Submits units to the batch system and cancels withdrawn ones. A failed submission may still have been accepted, so
 * the job is looked up by label before a retry. If there are duplicates, only the first runs the unit (script.ts).
 *
 * Each job's units form a line, and the lines take turns. Array elements are submitted as batch arrays, so that a few
 * submissions fill thousands of cores. A refused array is halved, which finds any limit on its size or on the queue. Only
 * the refusal of a single unit can fail that unit. A full queue is asked once per poll, however many units wait.
 */
export class Submitter {
  readonly #queue: BatchQueue
  readonly #cluster: ClusterView
  readonly #pollMs: number
  readonly #closing: AbortSignal
  readonly #tasksCountMax: number
  /** By job: the array elements that wait for more to arrive. */
  readonly #gathering = new Map<string, Submission[]>()
  /** By job, in the order of their turns. */
  readonly #lines = new Map<string, Line>()
  #listing: Listing | undefined
  /** By label: since when a job is to be cancelled. Only a later listing can tell that it is gone. */
  readonly #unwanted = new BoundedMap<string, number>(UNWANTED_COUNT_MAX)
  #serving: Promise<void> | undefined

  constructor(
    queue: BatchQueue,
    cluster: ClusterView,
    options: { readonly pollMs: number; readonly closing: AbortSignal },
  ) {
    this.#queue = queue
    this.#cluster = cluster
    this.#pollMs = options.pollMs
    this.#closing = options.closing
    this.#tasksCountMax = queue.taskVariable === undefined ? 1 : TASKS_COUNT_MAX
  }

  /**
   * Resolves when the batch system has accepted the unit or the unit is stopped, with no timeout. Rejects if the unit is
   * definitely refused. `isNew` says that it cannot have been submitted before.
   */
  submit(unit: BatchUnit, { isNew }: { readonly isNew: boolean }): Promise<void> {
    const { array, jobId, unitId } = unit.order
    const submission = { unit, doubtedMs: isNew ? -Infinity : performance.now(), done: Promise.withResolvers<void>() }
    const key = array === undefined ? unitId : submittedIdOf(jobId)
    if (array === undefined || this.#tasksCountMax === 1) this.#enqueue(key, [submission])
    else if (this.#gathering.has(key)) this.#gathering.get(key)!.push(submission)
    else void this.#gather(key, [submission])
    return submission.done.promise
  }

  async #gather(key: string, submissions: Submission[]): Promise<void> {
    this.#gathering.set(key, submissions)
    let seenCount = 0
    for (let waitedMs = 0; seenCount < submissions.length && waitedMs < FIRST_MS_MAX; waitedMs += NEXT_MS) {
      seenCount = submissions.length
      await pause(NEXT_MS, this.#closing)
    }
    this.#gathering.delete(key)
    this.#enqueue(key, submissions)
  }

  #enqueue(key: string, submissions: readonly Submission[]): void {
    const isIdle = this.#lines.size === 0
    const line = this.#lines.get(key) ?? { waiting: new Set(), tasksCount: this.#tasksCountMax, refusalsCount: 0 }
    for (const submission of submissions) line.waiting.add(submission)
    this.#lines.set(key, line)
    if (isIdle) this.#serving = this.#serveLines()
  }

  /** Gives turns until no line is left. A map's iterator also visits the entries that are added meanwhile. */
  async #serveLines(): Promise<void> {
    for (const [key, line] of this.#lines) {
      let outcome: Outcome = 'continue'
      while (outcome === 'continue' && !this.#closing.aborted) outcome = await this.#submitNext(line)
      if (outcome === 'wait') await pause(this.#pollMs, this.#closing)
      if (this.#closing.aborted) return
      this.#lines.delete(key)
      if (line.waiting.size > 0) this.#lines.set(key, line)
    }
    this.#cluster.noteRefusal(undefined)
  }

  async #submitNext(line: Line): Promise<Outcome> {
    if (!(await this.#dropSettled(line))) return 'wait'
    const batch = [...line.waiting].slice(0, line.tasksCount)
    if (batch.length === 0) return 'yield'
    try {
      await this.#send(batch.map(({ unit }) => unit))
    } catch (thrown) {
      return this.#handleRefusal(line, batch, thrown)
    }
    for (const submission of batch) settle(line, submission)
    line.tasksCount = Math.min(2 * line.tasksCount, this.#tasksCountMax)
    this.#cluster.noteRefusal(undefined)
    return 'continue'
  }

  async #send(units: readonly BatchUnit[]): Promise<void> {
    try {
      await this.#queue.submit(await this.#requestFor(units))
    } finally {
      // A unit that was withdrawn meanwhile may have got its batch job, and its label, only now.
      for (const unit of units) if (hasEnded(unit)) this.withdraw(unit)
    }
  }

  async #handleRefusal(line: Line, batch: readonly Submission[], thrown: unknown): Promise<Outcome> {
    for (const submission of batch) submission.doubtedMs = performance.now()
    if (!(await this.#dropSettled(line))) return 'wait'
    const refused = batch.find((submission) => line.waiting.has(submission))
    if (refused === undefined) return 'continue'
    line.tasksCount = Math.ceil(batch.length / 2)
    if (batch.length > 1) return 'continue'
    const { code, message } = asRoostError(thrown)
    if (code === 'BUSY' || hasLiveSibling(refused.unit, this.#listing!)) {
      line.refusalsCount = 0
      this.#cluster.noteRefusal(message)
      return 'wait'
    }
    line.refusalsCount++
    if (line.refusalsCount < REFUSALS_MAX) return 'continue'
    refused.done.reject(thrown)
    settle(line, refused)
    return 'yield'
  }

  /** Removes the units that were stopped, or that the batch system has. Returns false if it cannot be asked. */
  async #dropSettled(line: Line): Promise<boolean> {
    while ([...line.waiting].some(({ doubtedMs }) => doubtedMs > (this.#listing?.requestedMs ?? -Infinity))) {
      this.#listing = await this.#cluster.list()
      if (this.#listing !== undefined) continue
      line.refusalsCount = 0
      return false
    }
    for (const submission of line.waiting) {
      const { state, label } = submission.unit
      if (state !== 'preparing' || this.#listing?.jobs.has(label)) settle(line, submission)
    }
    return true
  }

  async #requestFor(units: readonly BatchUnit[]): Promise<Omit<BatchRequest, 'isSpread'>> {
    const [first] = units
    const request = requestOf(first!, this.#cluster.gpus)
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
    this.#unwanted.set(label, performance.now())
  }

  /** Cancels the withdrawn jobs without waiting for a poll. Call it once `closing` has aborted. */
  async finish(): Promise<void> {
    await this.#serving
    if (this.#unwanted.size > 0) await this.#cancelListed(await this.#queue.list())
  }

  /** Cancels withdrawn jobs that are still listed. */
  async clear(listing: Listing): Promise<void> {
    // The next poll tries again.
    await this.#cancelListed(listing).catch(() => undefined)
  }

  async #cancelListed({ jobs, requestedMs }: Listing): Promise<void> {
    const ids: string[] = []
    for (const [label, withdrawnMs] of this.#unwanted) {
      const job = jobs.get(label)
      if (job !== undefined && job.state !== 'ended') ids.push(job.id)
      else if (withdrawnMs < requestedMs) this.#unwanted.delete(label)
    }
    if (ids.length > 0) await this.#queue.cancel(ids)
  }
}

interface Submission {
  readonly unit: BatchUnit
  /** The last time at which the batch system may have got the unit. Only a later listing can tell. */
  doubtedMs: number
  readonly done: PromiseWithResolvers<void>
}

/** The units of one job that the batch system has yet to accept. */
interface Line {
  readonly waiting: Set<Submission>
  /** How many to submit at once. */
  tasksCount: number
  /** How many times in a row the first has been rejected. */
  refusalsCount: number
}

/** Whether a line keeps its turn, gives it up at once, or gives it up after a poll interval. */
type Outcome = 'continue' | 'yield' | 'wait'

function settle(line: Line, submission: Submission): void {
  line.waiting.delete(submission)
  line.refusalsCount = 0
  submission.done.resolve()
}

/**
 * Checks whether the batch system holds another element of the unit's array. It has then accepted the same request, so a
 * refusal comes from a limit, in whatever words the site reports it.
 */
function hasLiveSibling({ order }: BatchUnit, { jobs }: Listing): boolean {
  const prefix = `roost-${submittedIdOf(order.jobId)}`
  const isLive = ({ name, state }: BatchJob): boolean => state !== 'ended' && name.startsWith(prefix)
  return order.array !== undefined && [...jobs.values()].some(isLive)
}
