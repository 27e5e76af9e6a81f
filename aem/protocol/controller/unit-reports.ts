import type { PeerId } from '../../../overlay/index.ts'
import { parseUnitId, REPLACE_MS } from '../base/index.ts'
import type { Decision, ControlledJob } from '../log/index.ts'
import {
  hasSavedItself,
  isFinal,
  isUnitOver,
  isUnitWanted,
  CONTROLLER_TIMEOUT_REASON,
  DISPLACED_REASON,
  outcomeOf,
  ownUnits,
  type JobEventPayload,
  type JobReply,
  type JobRequest,
  type JobView,
  type ReportedEvent,
  type UnitView,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { inBackground, retryForever, type JobContext } from '../ports/index.ts'
import { afterUnits } from './attempt-end.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import type { JobTable } from './job-table.ts'
import type { WaitQueue } from './wait-queue.ts'

interface UnitReportsDependencies {
  readonly context: JobContext
  readonly ports: ControllerDependencies
  readonly table: JobTable
  readonly placer: Placer
  readonly queue: WaitQueue
}

/** Records workers' status reports in the job log, and ends or retries a job when its units have finished. */
export class UnitReports {
  readonly #context: JobContext
  readonly #ports: ControllerDependencies
  readonly #table: JobTable
  readonly #placer: Placer
  readonly #queue: WaitQueue

  constructor({ context, ports, table, placer, queue }: UnitReportsDependencies) {
    this.#context = context
    this.#ports = ports
    this.#table = table
    this.#placer = placer
    this.#queue = queue
  }

  /**
   * Handles a worker's status report. A controller that has been replaced, but has not noticed yet, does not know about
   * later placements. It must therefore confirm that it is still the leader before it tells a worker to stop a unit.
   */
  async unitReport(from: PeerId, report: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const reply = await this.#applyReport(from, report)
    if (reply.type === 'given-up') await this.#ports.jobs.requireLeader?.()
    return reply
  }

  async #applyReport(from: PeerId, { unitId, events }: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const { jobId, index } = parseUnitId(unitId)!
    const job = this.#table.record(jobId)
    if (!job) return { type: 'given-up', reason: `the controller has no job ${jobId}` }
    if (this.#placer.isConfirming(job, unitId, from)) return { type: 'noted' }
    const unit = job.view.units[index]
    if (unit?.unitId !== unitId || unit.node !== from)
      return { type: 'given-up', reason: 'this placement attempt was aborted' }
    return this.applyUnitEvents(job, unit, events)
  }

  /**
   * Logs a unit's events and their consequences. Replies `noted` once they are durable, or `given-up` if the unit is no
   * longer wanted.
   */
  async applyUnitEvents(
    job: ControlledJob,
    { index, unitId }: UnitView,
    unitEvents: readonly ReportedEvent[],
  ): Promise<JobReply> {
    const known = job.view.units[index]
    const isByItself = known !== undefined && isUnitWanted(job.view, known)
    let [isNew, isFurther] = [false, false]
    const take =
      (event: ReportedEvent): Decision =>
      (view) => {
        const payload = toJobEvent(view, index, unitId, event)
        isNew ||= payload !== undefined
        return payload
      }
    const follow: Decision = (view) => {
      const payload = isNew ? this.#after(view) : undefined
      isFurther = payload !== undefined
      return payload
    }
    // Apply each event twice: for a lost unit, the first pass logs `unit-found` and the second logs the event itself.
    const taken = unitEvents.flatMap((event) => [take(event), take(event)])
    await job.append(...taken, follow)
    if (isNew && isByItself) this.#recordOutcome(job, index, unitEvents)
    if (isNew) job.saving.wake()
    // The peer list may have changed since this unit was confirmed.
    if (isNew && job.view.peerListNumber !== undefined) job.following[index]!.wake()
    const unit = job.view.units[index]
    const isCurrent = unit !== undefined && unit.unitId === unitId
    if (isFurther || (isCurrent && isUnitOver(unit))) inBackground(this.#context, job.id, this.advance(job, isFurther))
    const isEnded = unitEvents.some((event) => event.type === 'exited' || event.type === 'released')
    if (isEnded && (isNew || isCurrent)) return { type: 'noted' }
    if (!isCurrent) return { type: 'given-up', reason: 'this placement attempt was aborted' }
    if (isFinal(job.view.state)) return { type: 'given-up', reason: `the job has ended: ${job.view.state}` }
    if (unit.state === 'lost' && job.view.description.service)
      return { type: 'given-up', reason: 'the copy was given up as lost' }
    if (unit.isGivenBack) return { type: 'given-up', reason: 'the unit was removed from the job' }
    return { type: 'noted' }
  }

  /** Reports a unit's exit to the node blocklist. */
  #recordOutcome({ id, view }: ControlledJob, index: number, unitEvents: readonly ReportedEvent[]): void {
    const unit = view.units[index]
    if (unit?.exit === undefined) return
    if (hasSavedItself(view, unit)) return
    const { node, exit, startedAtMs, endedAtMs } = unit
    const atMs = (type: ReportedEvent['type']): number | undefined =>
      unitEvents.find((event) => event.type === type)?.atMs
    const [beganMs, overMs] = [atMs('started'), atMs('exited')]
    // Prefer the worker's timestamps, because the report may have been delayed by an outage.
    const hasBothTimes = beganMs !== undefined && overMs !== undefined
    const ranMs = hasBothTimes ? overMs - beganMs : endedAtMs! - (startedAtMs ?? endedAtMs!)
    this.#ports.blocklist.note(node!, { id, owner: view.owner, description: view.description }, { exit, ranMs })
  }

  /**
   * Ends the attempt or the job if its finished units require it. `isFurther` means that the caller has already logged
   * an event, so the job's tasks and the waiting jobs are woken first.
   */
  async advance(job: ControlledJob, isFurther = false): Promise<void> {
    // In a job with tasks, the end of one unit stops the others. In a service, it frees a slot.
    if (job.view.description.tasks || job.view.description.service) job.wakeMonitors()
    for (let isOn = isFurther; ; isOn = true) {
      if (isOn) {
        job.wakeAll()
        this.#queue.wakeWaiting()
      }
      if (!(await retryForever(this.#context, job.id, () => job.append((view) => this.#after(view))))) return
    }
  }

  /** Returns the next job event implied by the states of the units. */
  #after(view: JobView): JobEventPayload | undefined {
    return view.reserved ? afterReserved(view, this.#context.runtime.wallMs) : afterUnits(view)
  }
}

/**
 * Returns whether an event shows that a lost unit ran after all. A unit that never started, or lost its lease, stays
 * lost.
 */
function hasRun(event: ReportedEvent): boolean {
  if (event.type === 'exited') return event.exit.kind !== 'unstartable' && event.exit.kind !== 'unleased'
  return event.type === 'started'
}

/** Translates a unit event into a job event. Returns undefined if it is already known or the job has ended. */
function toJobEvent(
  view: JobView,
  index: number,
  unitId: string | undefined,
  event: ReportedEvent,
): JobEventPayload | undefined {
  const unit = view.units[index]
  if (view.placement !== 'placed' || isFinal(view.state) || !unit || unit.unitId !== unitId) return undefined
  const about = { unit: index, node: unit.node!, attempt: unit.attempt! }
  if (unit.state === 'lost' && hasRun(event) && !view.description.service)
    return { type: 'unit-found', ...about, reason: 'its node is reachable again' }
  if (unit.state === 'starting' && event.type === 'started') return { type: 'unit-started', ...about }
  if (unit.state !== 'starting' && unit.state !== 'running') return undefined
  if (event.type === 'exited') {
    const { exit, usage, empty, hasNoFiles, backedUpOn, warning } = event
    return {
      type: 'unit-exited',
      ...about,
      exit,
      ...(usage && { usage }),
      ...(empty && { empty }),
      ...(hasNoFiles && { hasNoFiles }),
      ...(backedUpOn && { backedUpOn }),
      ...(warning && { warning }),
    }
  }
  if (event.type !== 'released') return undefined
  // These reasons are not the job's fault, so they count as a lost node.
  if (event.reason === CONTROLLER_TIMEOUT_REASON || event.reason === DISPLACED_REASON)
    return { type: 'unit-lost', ...about, reason: event.reason }
  return { type: 'unit-exited', ...about, exit: { kind: 'unstartable', reason: event.reason } }
}

/**
 * Returns the next event for a placed reservation; `attempt-end.ts` does this for jobs. Its units are independent: if a
 * node is lost, the others keep their resources while a replacement is sought. It ends when its period is over.
 */
function afterReserved(view: JobView, wallMs: number): JobEventPayload | undefined {
  if (view.placement !== 'placed' || isFinal(view.state)) return undefined
  const units = ownUnits(view)
  if (view.cancelling || view.reserved!.untilMs <= wallMs || units.some(isDone)) {
    if (!view.units.every(isUnitOver)) return undefined
    const done = { state: 'done', exitCode: 0, reason: 'the reserved period has ended' } as const
    return { type: 'ended', ...(view.cancelling ? outcomeOf(view) : done) }
  }
  const gone = units.filter((unit) => isGone(unit, wallMs))
  if (gone.length === 0) return undefined
  const missing = (view.growth?.count ?? 0) + gone.length
  return { type: 'resized', missing, units: gone.map(({ index }) => index), wish: view.id }
}

/** Returns whether the unit's period has ended by its node's clock, which may be ahead of ours. */
function isDone({ exit }: UnitView): boolean {
  return exit?.kind === 'exited'
}

/** Returns whether the node has dropped the unit or has been down for `REPLACE_MS`. */
function isGone({ state, endedAtMs = 0 }: UnitView, wallMs: number): boolean {
  return state === 'exited' || (state === 'lost' && endedAtMs + REPLACE_MS <= wallMs)
}
