import type { PeerId } from '../../../overlay/index.ts'
import { parseUnitId } from '../base/index.ts'
import type { Decision, JobRecord } from '../log/index.ts'
import {
  hasSavedItself,
  isFinal,
  isUnitOver,
  isUnitWanted,
  WAITED_IN_VAIN,
  type JobHappening,
  type JobReply,
  type JobRequest,
  type JobView,
  type UnitNews,
  type UnitView,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { inBackground, surely, type JobWorld } from '../ports/index.ts'
import { afterUnits } from './attempt-end.ts'
import type { ControllerPorts } from './controller-ports.ts'
import type { JobTable } from './job-table.ts'
import { afterReserved } from './reservation-end.ts'
import type { WaitQueue } from './wait-queue.ts'

interface UnitReportsDependencies {
  readonly world: JobWorld
  readonly ports: ControllerPorts
  readonly table: JobTable
  readonly placer: Placer
  readonly queue: WaitQueue
}

/** Records workers' status reports in the job log, and ends or retries a job when its units have finished. */
export class UnitReports {
  readonly #world: JobWorld
  readonly #ports: ControllerPorts
  readonly #table: JobTable
  readonly #placer: Placer
  readonly #queue: WaitQueue

  constructor({ world, ports, table, placer, queue }: UnitReportsDependencies) {
    this.#world = world
    this.#ports = ports
    this.#table = table
    this.#placer = placer
    this.#queue = queue
  }

  /** A node tells what became of a unit. Who was taken over and has not noticed knows nothing of what was placed since, and may end none of it. */
  async unitReport(from: PeerId, report: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const reply = await this.#takeReport(from, report)
    if (reply.type === 'given-up') await this.#ports.jobs.requireHeld?.()
    return reply
  }

  async #takeReport(from: PeerId, { unitId, events }: JobRequest & { type: 'unit-report' }): Promise<JobReply> {
    const { jobId, index } = parseUnitId(unitId)!
    const job = this.#table.record(jobId)
    if (!job) return { type: 'given-up', reason: `${this.#world.runtime.self} has no job ${jobId}` }
    if (this.#placer.isConfirming(job, unitId, from)) return { type: 'noted' }
    const unit = job.view.units[index]
    if (unit?.unitId !== unitId || unit.node !== from)
      return { type: 'given-up', reason: 'that attempt to place the job was given up' }
    return this.takeNews(job, unit, events)
  }

  /** Takes what a unit's log says, and what follows for its job; `noted` once it is durable, `given-up` where nobody wants the unit any more. */
  async takeNews(job: JobRecord, { index, unitId }: UnitView, news: readonly UnitNews[]): Promise<JobReply> {
    const known = job.view.units[index]
    const isByItself = known !== undefined && isUnitWanted(job.view, known)
    let [isNews, isFurther] = [false, false]
    const take =
      (event: UnitNews): Decision =>
      (view) => {
        const happening = heard(view, index, unitId, event)
        isNews ||= happening !== undefined
        return happening
      }
    const follow: Decision = (view) => {
      const happening = isNews ? this.#after(view) : undefined
      isFurther = happening !== undefined
      return happening
    }
    // A lost unit is found by the first event that it takes, and ends by the second.
    const taken = news.flatMap((event) => [take(event), take(event)])
    await job.append(...taken, follow)
    if (isNews && isByItself) this.#judge(job, index, news)
    if (isNews) job.saving.poke()
    // Others may have come since it was ordered.
    if (isNews && job.view.lineupNumber !== undefined) job.following[index]!.poke()
    const unit = job.view.units[index]
    const isCurrent = unit !== undefined && unit.unitId === unitId
    if (isFurther || (isCurrent && isUnitOver(unit))) inBackground(this.#world, job.id, this.advance(job, isFurther))
    const isEnded = news.some((event) => event.type === 'exited' || event.type === 'released')
    if (isEnded && (isNews || isCurrent)) return { type: 'noted' }
    if (!isCurrent) return { type: 'given-up', reason: 'that attempt to place the job was given up' }
    if (isFinal(job.view.state)) return { type: 'given-up', reason: `the job has ended: ${job.view.state}` }
    if (unit.isGivenBack) return { type: 'given-up', reason: 'the job has given it back' }
    return { type: 'noted' }
  }

  /** What the end of a unit says about its node. */
  #judge({ id, view }: JobRecord, index: number, news: readonly UnitNews[]): void {
    const unit = view.units[index]
    if (unit?.exit === undefined) return
    if (hasSavedItself(view, unit)) return
    const { node, exit, startedAtMs, endedAtMs } = unit
    const atMs = (type: UnitNews['type']): number | undefined => news.find((event) => event.type === type)?.atMs
    const [beganMs, overMs] = [atMs('started'), atMs('exited')]
    // By the node's own clock where it tells both at once: it may have been away.
    const isTold = beganMs !== undefined && overMs !== undefined
    const ranMs = isTold ? overMs - beganMs : endedAtMs! - (startedAtMs ?? endedAtMs!)
    this.#ports.badNodes.note(node!, id, { exit, ranMs })
  }

  /** Ends the attempt, or the job, if units that are over say so. `isFurther`: something of that is written down already. */
  async advance(job: JobRecord, isFurther = false): Promise<void> {
    for (let isOn = isFurther; ; isOn = true) {
      if (isOn) {
        job.wakeAll()
        this.#queue.tryWaiting()
      }
      if (!(await surely(this.#world, job.id, () => job.append((view) => this.#after(view))))) return
    }
  }

  /** What follows for a job from how its units stand. */
  #after(view: JobView): JobHappening | undefined {
    return view.reserved ? afterReserved(view, this.#world.runtime.wallMs) : afterUnits(view)
  }
}

/** Whether a lost unit has done something after all. One that its node did not start, since it was lost, stays so. */
function hasRun(event: UnitNews): boolean {
  if (event.type === 'exited') return event.exit.kind !== 'unstartable' && event.exit.kind !== 'unleased'
  return event.type === 'started'
}

/** What an event of a unit's log means for its job; nothing where the job knows it already, or is over. */
function heard(view: JobView, index: number, unitId: string | undefined, event: UnitNews): JobHappening | undefined {
  const unit = view.units[index]
  if (view.placement !== 'placed' || isFinal(view.state) || !unit || unit.unitId !== unitId) return undefined
  const about = { unit: index, node: unit.node!, attempt: unit.attempt! }
  if (unit.state === 'lost' && hasRun(event))
    return { type: 'unit-found', ...about, reason: `${unit.node} is back with it` }
  if (unit.state === 'starting' && event.type === 'started') return { type: 'unit-started', ...about }
  if (unit.state !== 'starting' && unit.state !== 'running') return undefined
  if (event.type === 'exited') {
    const { exit, usage, empty } = event
    return { type: 'unit-exited', ...about, exit, ...(usage && { usage }), ...(empty && { empty }) }
  }
  if (event.type !== 'released') return undefined
  // That says nothing against the job: it is as if the node had refused the start that comes too late.
  if (event.reason === WAITED_IN_VAIN) return { type: 'unit-lost', ...about, reason: event.reason }
  return { type: 'unit-exited', ...about, exit: { kind: 'unstartable', reason: event.reason } }
}
