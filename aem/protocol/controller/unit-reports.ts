import type { PeerId } from '../../../overlay/index.ts'
import { parseUnitId } from '../base/index.ts'
import type { Decision, ControlledJob } from '../log/index.ts'
import {
  hasSavedItself,
  isFinal,
  isUnitOver,
  isUnitWanted,
  CONTROLLER_TIMEOUT_REASON,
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
import type { ControllerPorts } from './controller-ports.ts'
import type { JobTable } from './job-table.ts'
import { afterReserved } from './reservation-end.ts'
import type { WaitQueue } from './wait-queue.ts'

interface UnitReportsDependencies {
  readonly context: JobContext
  readonly ports: ControllerPorts
  readonly table: JobTable
  readonly placer: Placer
  readonly queue: WaitQueue
}

/** Records workers' status reports in the job log, and ends or retries a job when its units have finished. */
export class UnitReports {
  readonly #context: JobContext
  readonly #ports: ControllerPorts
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

  /** A node tells what became of a unit. Who was taken over and has not noticed knows nothing of what was placed since, and may end none of it. */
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

  /** Takes what a unit's log says, and what follows for its job; `noted` once it is durable, `given-up` where nobody wants the unit any more. */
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
    // A lost unit is found by the first event that it takes, and ends by the second.
    const taken = unitEvents.flatMap((event) => [take(event), take(event)])
    await job.append(...taken, follow)
    if (isNew && isByItself) this.#recordOutcome(job, index, unitEvents)
    if (isNew) job.saving.wake()
    // Others may have come since it was ordered.
    if (isNew && job.view.peerListNumber !== undefined) job.following[index]!.wake()
    const unit = job.view.units[index]
    const isCurrent = unit !== undefined && unit.unitId === unitId
    if (isFurther || (isCurrent && isUnitOver(unit))) inBackground(this.#context, job.id, this.advance(job, isFurther))
    const isEnded = unitEvents.some((event) => event.type === 'exited' || event.type === 'released')
    if (isEnded && (isNew || isCurrent)) return { type: 'noted' }
    if (!isCurrent) return { type: 'given-up', reason: 'this placement attempt was aborted' }
    if (isFinal(job.view.state)) return { type: 'given-up', reason: `the job has ended: ${job.view.state}` }
    if (unit.isGivenBack) return { type: 'given-up', reason: 'the unit was removed from the job' }
    return { type: 'noted' }
  }

  /** What the end of a unit says about its node. */
  #recordOutcome({ id, view }: ControlledJob, index: number, unitEvents: readonly ReportedEvent[]): void {
    const unit = view.units[index]
    if (unit?.exit === undefined) return
    if (hasSavedItself(view, unit)) return
    const { node, exit, startedAtMs, endedAtMs } = unit
    const atMs = (type: ReportedEvent['type']): number | undefined =>
      unitEvents.find((event) => event.type === type)?.atMs
    const [beganMs, overMs] = [atMs('started'), atMs('exited')]
    // By the node's own clock where it tells both at once: it may have been away.
    const hasBothTimes = beganMs !== undefined && overMs !== undefined
    const ranMs = hasBothTimes ? overMs - beganMs : endedAtMs! - (startedAtMs ?? endedAtMs!)
    this.#ports.blocklist.note(node!, id, { exit, ranMs })
  }

  /** Ends the attempt, or the job, if units that are over say so. `isFurther`: something of that is written down already. */
  async advance(job: ControlledJob, isFurther = false): Promise<void> {
    for (let isOn = isFurther; ; isOn = true) {
      if (isOn) {
        job.wakeAll()
        this.#queue.wakeWaiting()
      }
      if (!(await retryForever(this.#context, job.id, () => job.append((view) => this.#after(view))))) return
    }
  }

  /** What follows for a job from how its units stand. */
  #after(view: JobView): JobEventPayload | undefined {
    return view.reserved ? afterReserved(view, this.#context.runtime.wallMs) : afterUnits(view)
  }
}

/** Whether a lost unit has done something after all. One that its node did not start, since it was lost, stays so. */
function hasRun(event: ReportedEvent): boolean {
  if (event.type === 'exited') return event.exit.kind !== 'unstartable' && event.exit.kind !== 'unleased'
  return event.type === 'started'
}

/** What an event of a unit's log means for its job; nothing where the job knows it already, or is over. */
function toJobEvent(
  view: JobView,
  index: number,
  unitId: string | undefined,
  event: ReportedEvent,
): JobEventPayload | undefined {
  const unit = view.units[index]
  if (view.placement !== 'placed' || isFinal(view.state) || !unit || unit.unitId !== unitId) return undefined
  const about = { unit: index, node: unit.node!, attempt: unit.attempt! }
  if (unit.state === 'lost' && hasRun(event))
    return { type: 'unit-found', ...about, reason: 'its node is reachable again' }
  if (unit.state === 'starting' && event.type === 'started') return { type: 'unit-started', ...about }
  if (unit.state !== 'starting' && unit.state !== 'running') return undefined
  if (event.type === 'exited') {
    const { exit, usage, empty } = event
    return { type: 'unit-exited', ...about, exit, ...(usage && { usage }), ...(empty && { empty }) }
  }
  if (event.type !== 'released') return undefined
  // That says nothing against the job: it is as if the node had refused the start that comes too late.
  if (event.reason === CONTROLLER_TIMEOUT_REASON) return { type: 'unit-lost', ...about, reason: event.reason }
  return { type: 'unit-exited', ...about, exit: { kind: 'unstartable', reason: event.reason } }
}
