import { asRoostError, RoostError, type PeerId } from '../../../overlay/index.ts'
import { EVENTS_COUNT_MAX, parseElementId, parseUnitId, submittedIdOf, type JobId, type UnitId } from '../base/index.ts'
import { jobsReadBy } from '../children/index.ts'
import { ControlledJob, keyOf, IdempotencyKeys, InactiveElements } from '../log/index.ts'
import {
  isFinal,
  isUnplaced,
  jobNotFound,
  positionOf,
  applyEvent,
  type CheckedStatement,
  type JobEvent,
  type JobView,
  type VerifiedSubmission,
} from '../model/index.ts'
import { inBackground, retryForever, type JobContext, type Leadership } from '../ports/index.ts'
import { ArrayRun } from './array-run.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import { firstAttemptOf } from './range-leases.ts'
import { requireAdmissible } from './child-limits.ts'
import { submitterOf } from './descendants.ts'

/**
 * The maximum number of jobs that a controller keeps. At the limit it evicts the oldest finished job, or fails with
 * `BUSY` if there is none.
 */
export const JOBS_COUNT_MAX = 10_000
const REPLAYED_AT_ONCE_COUNT = 1_000

interface JobDriver {
  readonly drive: (job: ControlledJob) => Promise<void>
  readonly onEnded: (view: JobView) => void
}

/** Holds the jobs of one controller in memory: loads them from the log, accepts new ones, and evicts finished ones. */
export class JobTable {
  readonly #context: JobContext
  readonly #ports: ControllerDependencies
  readonly #leadership: Leadership
  readonly #drive: JobDriver['drive']
  readonly #onEnded: JobDriver['onEnded']
  readonly #leaseMs: number
  readonly #jobs = new Map<JobId, ControlledJob>()
  /** Arrays that have not ended. */
  readonly #arrays = new Map<JobId, ArrayRun>()
  readonly #pastElements = new InactiveElements()
  readonly #keys = new IdempotencyKeys()
  /** Submissions whose first event is being written. */
  readonly #accepting = new Map<JobId, Promise<JobView>>()
  /** Unfinished jobs without nodes. They are tracked because every query reply includes their count. */
  readonly #unplaced = new Set<JobId>()
  /** Unfinished jobs that have nodes. */
  readonly #placed = new Set<JobId>()
  readonly #ended = new EndedJobs()
  /** For each job, the unfinished ones that read its results. */
  readonly #readers = new Map<JobId, Set<JobId>>()
  /** The descendants of each job with a grant that has any. */
  readonly #children = new Map<JobId, Set<ControlledJob>>()
  /** Those of them that are unfinished and may submit more. */
  readonly #submitting = new Map<JobId, Set<JobId>>()

  constructor(
    context: JobContext,
    ports: ControllerDependencies,
    leadership: Leadership,
    { drive, onEnded }: JobDriver,
    leaseMs: number,
  ) {
    this.#onEnded = onEnded
    this.#leaseMs = leaseMs
    this.#context = context
    this.#ports = ports
    this.#leadership = leadership
    this.#drive = drive
  }

  /** Loads all jobs from the log. Call it before serving requests. */
  async recover(): Promise<void> {
    const logs: (readonly JobEvent[])[] = []
    for (const jobId of await this.#ports.jobs.list()) {
      const log = await this.#ports.jobs.read(jobId, 1)
      if (log.length > 0) logs.push(log)
    }
    logs.sort(([one], [other]) => one!.atMs - other!.atMs)
    for (const log of logs) this.#keep(log, log.length > REPLAYED_AT_ONCE_COUNT ? await this.#replay(log) : undefined)
  }

  /** Replays a long log with pauses, in which a new leader can send its heartbeats. */
  async #replay(log: readonly JobEvent[]): Promise<JobView | undefined> {
    let view: JobView | undefined
    for (let from = 0; from < log.length; from += REPLAYED_AT_ONCE_COUNT) {
      view = log.slice(from, from + REPLAYED_AT_ONCE_COUNT).reduce(applyEvent, view)
      await this.#context.sleep(1)
    }
    return view
  }

  get queuedCount(): number {
    return this.#unplaced.size
  }

  /** Returns a submitted job or array. To look up array elements too, use `record`. */
  get(jobId: JobId): ControlledJob | undefined {
    return this.#jobs.get(jobId)
  }

  all(): Iterable<ControlledJob> {
    return this.#jobs.values()
  }

  /** Returns all descendants of the job that holds the grant under which this job submits, or was submitted. */
  familyOf({ id, description }: Pick<JobView, 'id' | 'description'>): ControlledJob[] {
    return this.childrenOf(description.parent?.job ?? id)
  }

  /** Returns all descendants of a job with a grant. */
  childrenOf(jobId: JobId): ControlledJob[] {
    return [...(this.#children.get(jobId) ?? [])]
  }

  /** Returns whether an unfinished job takes results from this one. */
  isRead(jobId: JobId): boolean {
    return this.#readers.has(jobId)
  }

  /** Returns who is cancelling or has cancelled one of a job's ancestors. */
  cancellerAbove(view: JobView): string | undefined {
    for (let above = this.#submitterOf(view); above; above = this.#submitterOf(above.view))
      if (above.view.cancelling) return above.view.cancelling.by
    return undefined
  }

  #submitterOf(child: Pick<JobView, 'description' | 'lineage'>): ControlledJob | undefined {
    return this.#jobs.get(submitterOf(child) ?? '')
  }

  parentOf({ description: { parent } }: Pick<JobView, 'description'>): ControlledJob | undefined {
    return parent && this.#jobs.get(parent.job)
  }

  arrayRun(jobId: JobId): ArrayRun | undefined {
    return this.#arrays.get(jobId)
  }

  dropArrayRun(jobId: JobId): void {
    this.#arrays.delete(jobId)
  }

  /** Wakes the monitor of every unit on this node. */
  wakeMonitorsAt(node: PeerId): void {
    for (const id of this.#placed) this.#jobs.get(id)!.wakeMonitorsAt(node)
    for (const array of this.#arrays.values()) for (const element of array.active) element.wakeMonitorsAt(node)
  }

  record(jobId: JobId): ControlledJob | undefined {
    return this.#jobs.get(jobId) ?? this.#arrays.get(submittedIdOf(jobId))?.element(jobId)
  }

  /** Makes an ordinary element of a unit that a node has started from a range. Returns undefined for other units. */
  adopt(unitId: UnitId, node: PeerId): Promise<void> | undefined {
    const { arrayId = '', element = -1 } = firstAttemptOf(unitId) ?? {}
    const ranges = this.#arrays.get(arrayId)?.ranges
    return ranges?.has(element) ? ranges.adopt(element, node) : undefined
  }

  /** Returns the job whose current attempt has this unit on this node. */
  withUnit(unitId: UnitId, node: PeerId): ControlledJob | undefined {
    const { jobId, index } = parseUnitId(unitId)!
    const job = this.record(jobId)
    const unit = job?.view.units[index]
    return unit?.unitId === unitId && unit.node === node ? job : undefined
  }

  /** Returns the jobs that an action on `jobId` applies to. For an array, these are its active elements. */
  targetsOf(owned: ControlledJob, jobId: JobId): readonly ControlledJob[] {
    if (!owned.view.array) return [owned]
    const active = [...(this.#arrays.get(owned.id)?.active ?? [])]
    return jobId === owned.id ? active : active.filter(({ id }) => id === jobId)
  }

  /** Returns the state of a job, an array or an active element. */
  view(jobId: JobId): JobView | undefined {
    return this.record(jobId)?.view
  }

  /** Returns the state of a job, an array or any element, or throws `JOB_NOT_FOUND`. */
  async find(jobId: JobId): Promise<JobView> {
    return this.view(jobId) ?? this.pastElement(jobId)
  }

  async pastElement(jobId: JobId): Promise<JobView> {
    const array = this.view(submittedIdOf(jobId))
    const element = parseElementId(jobId)?.element
    if (!array?.array || element === undefined || positionOf(array.array, element) === undefined)
      throw jobNotFound(jobId)
    return this.#pastElements.view(array, jobId, (from) => this.#ports.jobs.read(array.id, from))
  }

  /** Returns all jobs in the order of submission. */
  views(): JobView[] {
    return [...this.#jobs.values()].map((job) => job.view)
  }

  async events(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]> {
    const job = this.#jobs.get(jobId)
    if (!job) throw jobNotFound(jobId)
    const { lastNumber } = job.view
    if (fromNumber > lastNumber) return []
    const events = await this.#ports.jobs.read(jobId, fromNumber, EVENTS_COUNT_MAX)
    // The store may hold later events whose write has not been confirmed.
    return events.filter((event) => event.number <= lastNumber).slice(0, EVENTS_COUNT_MAX)
  }

  /** Returns the job if it has been accepted or is being accepted. */
  submitted(jobId: JobId): JobView | Promise<JobView> | undefined {
    return this.#jobs.get(jobId)?.view ?? this.#accepting.get(jobId)
  }

  /** Returns the job with this submission's idempotency key. It may differ; see `requireSameJob`. */
  keyed(checked: CheckedStatement): JobView | Promise<JobView> | undefined {
    const jobId = this.#keys.find(checked)
    return jobId === undefined ? undefined : this.submitted(jobId)
  }

  /** Logs and starts a new job. It is durable when the promise resolves. */
  async accept(jobId: JobId, checked: VerifiedSubmission, keepers: readonly PeerId[]): Promise<JobView> {
    this.#keys.keep(jobId, checked)
    const accepting = checked.submission.description.parent
      ? this.#acceptChild(jobId, checked, keepers)
      : this.#accept(jobId, checked, keepers)
    this.#accepting.set(jobId, accepting)
    try {
      return await accepting
    } finally {
      this.#accepting.delete(jobId)
      if (!this.#jobs.has(jobId)) this.#keys.forget(jobId)
    }
  }

  async forget(jobId: JobId): Promise<void> {
    const view = this.view(jobId)
    if (!view || !this.#mayForget(view)) return
    const job = this.#jobs.get(jobId)!
    const parent = view.description.parent?.job ?? ''
    const siblings = this.#children.get(parent)
    siblings?.delete(job)
    if (siblings?.size === 0) this.#children.delete(parent)
    this.#jobs.delete(jobId)
    this.#ended.delete(jobId)
    this.#keys.forget(jobId)
    await job.retire(() => this.#ports.jobs.remove(jobId))
  }

  /** A family stays until none of it can submit any more, because each child counts against the limit. */
  #mayForget(view: JobView): boolean {
    if (this.#submitting.has(view.description.parent?.job ?? view.id)) return false
    return isFinal(view.state) && isFinal(this.parentOf(view)?.view.state ?? 'done')
  }

  /** Admits one child of a family at a time, while its submitter can be neither cancelled nor requeued. */
  async #acceptChild(jobId: JobId, checked: VerifiedSubmission, keepers: readonly PeerId[]): Promise<JobView> {
    const parent = this.parentOf(checked.submission)
    const submitter = this.#submitterOf(checked.submission)
    if (!parent || !submitter) throw new RoostError('DENIED', `the parent of job ${jobId} is not in this job log`)
    const admit = async (): Promise<JobView> => {
      requireAdmissible(jobId, checked, { parent: parent.view, submitter: submitter.view }, this.childrenOf(parent.id))
      return this.#accept(jobId, checked, keepers)
    }
    return parent.whileUnchanged(submitter === parent ? admit : () => submitter.whileUnchanged(admit))
  }

  async #accept(jobId: JobId, checked: VerifiedSubmission, keepers: readonly PeerId[]): Promise<JobView> {
    const { owner, body, statement, wraps } = checked
    this.#evictIfFull()
    const event: JobEvent = {
      type: 'submitted',
      jobId,
      owner,
      controller: this.#leadership.origin,
      body,
      statement,
      ...(keepers.length > 0 && { keepers }),
      ...(wraps.length > 0 && { wraps }),
      number: 1,
      atMs: Math.floor(this.#context.runtime.wallMs),
    }
    try {
      await this.#ports.jobs.append(jobId, [event])
    } catch (thrown) {
      // The idempotency key can be reused only once the event is certainly not in the store.
      if (keyOf(checked) !== undefined) await retryForever(this.#context, jobId, () => this.#ports.jobs.remove(jobId))
      const { code, message, data } = asRoostError(thrown)
      // The write may have succeeded, which a restart would reveal. Resending gives the same job either way.
      throw new RoostError(code, message, { cause: thrown, certain: false, ...(data && { data }) })
    }
    const job = this.#keep([this.#ports.jobs.held?.(jobId, 1) ?? event])
    this.#ports.onJobEvent(event, job.view)
    inBackground(this.#context, jobId, this.#drive(job))
    return job.view
  }

  #evictIfFull(): void {
    if (this.#jobs.size + this.#accepting.size < JOBS_COUNT_MAX) return
    const { oldest } = this.#ended
    if (!oldest) throw new RoostError('BUSY', `this node has reached its limit of ${JOBS_COUNT_MAX} unfinished jobs`)
    // The job leaves memory at once, so the submission need not wait for the disk.
    inBackground(this.#context, oldest, this.forget(oldest))
  }

  #keep(events: readonly JobEvent[], view?: JobView): ControlledJob {
    const { runtime, sleep } = this.#context
    const job = new ControlledJob(events, { store: this.#ports.jobs, runtime, sleep, onEvent: this.#onEvent }, view)
    this.#count(job.view)
    this.#jobs.set(job.id, job)
    const parent = job.view.description.parent?.job
    if (parent) this.#children.set(parent, (this.#children.get(parent) ?? new Set<ControlledJob>()).add(job))
    this.#countChildren(job.id)
    this.#countSubmitter(job.view)
    this.#countReader(job.view)
    const [first] = events
    if (first?.type === 'submitted') this.#keys.keep(job.id, first)
    if (job.view.array && !isFinal(job.view.state))
      this.#arrays.set(
        job.id,
        new ArrayRun(job, events, {
          context: this.#context,
          controller: this.#ports,
          leadership: this.#leadership,
          leaseMs: this.#leaseMs,
          drive: this.#drive,
        }),
      )
    return job
  }

  readonly #onEvent = (event: JobEvent, view: JobView): void => {
    this.#count(view)
    if (event.type === 'ended') {
      this.#countChildren(view.id)
      this.#countSubmitter(view)
      this.#countReader(view)
      this.#ports.ends.ended(view.id)
      this.#onEnded(view)
    }
    this.#ports.onJobEvent(event, view)
  }

  #count(view: JobView): void {
    if (isUnplaced(view)) this.#unplaced.add(view.id)
    else this.#unplaced.delete(view.id)
    if (view.placement === 'placed' && !isFinal(view.state)) this.#placed.add(view.id)
    else this.#placed.delete(view.id)
    if (this.#mayForget(view)) this.#ended.add(view.id, view.endedAtMs!)
    else this.#ended.delete(view.id)
  }

  #countReader({ id, state, description }: JobView): void {
    for (const source of jobsReadBy(description)) {
      const readers = this.#readers.get(source) ?? new Set<JobId>()
      if (isFinal(state)) readers.delete(id)
      else readers.add(id)
      if (readers.size > 0) this.#readers.set(source, readers)
      else this.#readers.delete(source)
    }
  }

  /** Notes whether a child can still submit, and recounts its family if it is the first or last that can. */
  #countSubmitter({ id, state, lineage, description: { parent } }: JobView): void {
    if (!parent || !lineage?.submitsJobs) return
    const wasOpen = this.#submitting.has(parent.job)
    const submitting = this.#submitting.get(parent.job) ?? new Set<JobId>()
    if (isFinal(state)) submitting.delete(id)
    else submitting.add(id)
    if (submitting.size > 0) this.#submitting.set(parent.job, submitting)
    else this.#submitting.delete(parent.job)
    if (wasOpen === submitting.size > 0) return
    this.#countChildren(parent.job)
    const root = this.#jobs.get(parent.job)
    if (root) this.#count(root.view)
  }

  #countChildren(jobId: JobId): void {
    for (const { view } of this.#children.get(jobId) ?? []) this.#count(view)
  }
}

/** A controller's finished jobs, ordered by end time. A full controller evicts the oldest on each submission. */
export class EndedJobs {
  #endedAtMs = new Map<JobId, number>()
  #latestMs = -Infinity
  /** Jobs usually arrive in order, except during recovery or after a clock change. */
  #isInOrder = true

  add(id: JobId, endedAtMs: number): void {
    this.#endedAtMs.set(id, endedAtMs)
    if (endedAtMs < this.#latestMs) this.#isInOrder = false
    else this.#latestMs = endedAtMs
  }

  delete(id: JobId): void {
    this.#endedAtMs.delete(id)
  }

  get oldest(): JobId | undefined {
    if (!this.#isInOrder) this.#endedAtMs = new Map([...this.#endedAtMs].sort(([, one], [, other]) => one - other))
    this.#isInOrder = true
    return this.#endedAtMs.keys().next().value
  }
}
