import { asRoostError, type PeerId, type Runtime } from '../../../overlay/index.ts'
import { nextCheckpoint, requeued } from '../actions/index.ts'
import { parseUnitId, shorten, LEASE_MS, type UnitId } from '../base/index.ts'
import { RETRIES_COUNT_MAX } from '../jobspec/index.ts'
import type { ControlledJob, Decision } from '../log/index.ts'
import {
  hasTakenInput,
  isActive,
  isFinal,
  isRunning,
  isUnitOver,
  isUnitWanted,
  isOnStandby,
  PERMIT_CONTEXT,
  permitBody,
  replaced,
  serviceGrantOf,
  SUBMIT_ACTION,
  volumeClaimName,
  type JobEventPayload,
  BETTER_OFF_WAITING,
  type JobReply,
  type JobRequest,
  type JobView,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import type { ControllerDependencies } from './controller-ports.ts'
import { appendSentEvent, resizeJob } from './job-changes.ts'
import type { JobTable } from './job-table.ts'
import { raisedBound, wantedLeaseMs } from './lease-length.ts'
import { canMove, LONG_WAIT_MS } from './patience.ts'
import { inBackground, unlessStopping, type JobContext, type Leadership } from '../ports/index.ts'

/** The maximum number of usage samples in one job log. */
const SAMPLES_COUNT_MAX = 10_000
/** Less work than this is not worth an owner's memory for a long pause, even if the job has nowhere to go. */
const KEPT_WORK_MS_MIN = 60_000

/**
 * Handles what workers ask for on behalf of a running unit: lease renewals, resizing, migration, preemption, events
 * and usage samples.
 */
export class UnitRequests {
  readonly #context: JobContext
  readonly #ports: ControllerDependencies
  readonly #table: JobTable
  readonly #placer: Placer

  constructor(context: JobContext, ports: ControllerDependencies, table: JobTable, placer: Placer) {
    this.#context = context
    this.#ports = ports
    this.#table = table
    this.#placer = placer
  }

  /**
   * Renews a worker's leases. The controller first confirms that it is still the leader, because a lease from a
   * replaced controller could outlast the time that its successor waits.
   */
  async renew(from: PeerId, { units }: JobRequest & { type: 'renew' }): Promise<JobReply> {
    await this.#ports.jobs.requireLeader?.()
    const renewals = await Promise.all(units.map((unitId) => this.#renewUnit(from, unitId)))
    const extended = renewals.flatMap((renewal) => (typeof renewal === 'object' ? [renewal] : []))
    const unwanted = units.filter((_, at) => renewals[at] === 'unwanted')
    return { type: 'renewed', unwanted, ...(extended.length > 0 && { extended }) }
  }

  async #renewUnit(
    node: PeerId,
    unitId: UnitId,
  ): Promise<'renewed' | 'unwanted' | { unitId: UnitId; leaseMs: number }> {
    const { jobId, index } = parseUnitId(unitId)!
    const job = this.#table.record(jobId)
    if (!job) return 'unwanted'
    const { runtime } = this.#context
    const unit = job.view.units[index]
    const leaseMs = await job.renew({ index, unitId, node }, wantedLeaseMs(job.view, unit, runtime.wallMs))
    if (leaseMs === undefined) return 'unwanted'
    // This is for the next renewal, so that a slow write delays none.
    if (raisedBound(job, runtime.wallMs))
      inBackground(this.#context, job.id, job.append(() => raisedBound(job, runtime.wallMs)).catch(unlessStopping))
    return leaseMs > (unit?.leaseMs ?? Infinity) ? { unitId, leaseMs } : 'renewed'
  }

  /** Tells a worker with a tentative time limit which one is in the log. A replaced controller may have missed an update. */
  async unitLimit(from: PeerId, { unitId }: JobRequest & { type: 'unit-limit' }): Promise<JobReply> {
    const job = this.#table.withUnit(unitId, from)
    if ((job?.array ?? job)?.isUpdating) return { type: 'refused', reason: 'an update is being decided' }
    const timeMs = job?.view.description.limits.timeMs ?? 0
    await this.#ports.jobs.requireLeader?.()
    return job ? { type: 'limit', timeMs } : { type: 'given-up', reason: 'this placement attempt was aborted' }
  }

  /** Vouches, for the length of a lease, that the sender runs a copy of a service, and notes its health. */
  signPermit(
    from: PeerId,
    { unitId, volume, health }: JobRequest & { type: 'sign-permit' },
    { delegation }: Leadership,
    { self, crypto, wallMs }: Runtime,
  ): JobReply {
    const job = this.#table.withUnit(unitId, from)
    const unit = job?.view.units.find((one) => one.unitId === unitId)
    const service = job?.view.description.service
    if (!job || !unit || !service) return NO_SUCH_UNIT
    // A copy also needs its volumes while it is on standby or saves its files.
    const isEntitled =
      volume === undefined
        ? isUnitWanted(job.view, unit) && !isOnStandby(job.view, unit)
        : !isUnitOver(unit) && !isFinal(job.view.state)
    if (!isEntitled) return NO_SUCH_UNIT
    if (health) (job.health ??= new Map()).set(unit.index, { ...health, unitId })
    const name = volume === undefined ? service.name : volumeClaimName(volume)
    const { owner, body } = this.#ports.check(job.statement, SUBMIT_ACTION, { fresh: false })
    const untilMs = Math.floor(wallMs) + Math.max(LEASE_MS, unit.leaseMs ?? 0)
    const signature = crypto.sign(PERMIT_CONTEXT, permitBody({ owner, name, node: from, unitId }, untilMs))
    return {
      type: 'permit',
      permit: {
        grant: serviceGrantOf(body)!,
        ...(delegation && { mandate: delegation }),
        signer: self,
        untilMs,
        signature,
      },
    }
  }

  /** Resizes a job at the request of one of its programs. */
  async unitResize(
    from: PeerId,
    { unitId, size, wish: requestId }: JobRequest & { type: 'unit-resize' },
  ): Promise<JobReply> {
    const job = this.#table.withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    return this.#replyTo(() =>
      resizeJob(job, size, { fromUnit: parseUnitId(unitId)!.index, wish: requestId }, this.#ports),
    )
  }

  /** Migrates a job away from a draining node. */
  async unitMove(from: PeerId, { unitId, reason }: JobRequest & { type: 'unit-move' }): Promise<JobReply> {
    const job = this.#table.withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    return this.#replyTo(async () => {
      const move: Decision = (view) =>
        view.description.resume ? requeued(view, reason) : nextCheckpoint(view, { reason, sequel: 'elsewhere' })
      if (await job.append(move)) job.wakeAll()
    })
  }

  /** Preempts a job because a worker needs its resources for one of higher priority, or because the job asks to be requeued. */
  async unitPreempt(
    from: PeerId,
    { unitId, reason, isRequeue, pause }: JobRequest & { type: 'unit-preempt' },
  ): Promise<JobReply> {
    const job = this.#table.withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    const isWanted = (view: JobView): boolean =>
      view.units.some((unit) => unit.unitId === unitId && isUnitWanted(view, unit))
    if (pause && isWanted(job.view) && !(await this.#gainsByLeaving(job, from, pause)))
      return { type: 'refused', reason: BETTER_OFF_WAITING }
    const stop: Decision = (view) => {
      if (view.description.service) return replaced(view, reason, (unit) => unit.unitId === unitId)
      return isRequeue ? requeued(view, reason) : preempted(view, { by: from, reason })
    }
    return this.#replyTo(async () => {
      if (await job.append((view) => (isWanted(view) ? stop(view) : undefined))) job.wakeAll()
    })
  }

  /** Returns whether a job should leave a paused node on which it could stay suspended. */
  async #gainsByLeaving(
    job: ControlledJob,
    node: PeerId,
    { waitMs, workMs, isStarved }: { readonly waitMs: number; readonly workMs: number; readonly isStarved?: boolean },
  ): Promise<boolean> {
    const { view } = job
    if (view.checkpoints?.making?.sequel !== undefined) return true
    if (!view.description.service && preempted(view, { by: node, reason: '' })?.type === 'cancelling') return false
    if (waitMs >= LONG_WAIT_MS && workMs < KEPT_WORK_MS_MIN) return true
    if (!(await canMove(this.#placer, job, waitMs))) return false
    // A node that starves a unit still accepts jobs, and starting again there would only lose the work.
    if (isStarved) this.#placer.avoid(job, node)
    return true
  }

  /** Logs an event sent by one of the job's programs. */
  async unitEvent(
    from: PeerId,
    { unitId, name, data, wish: requestId }: JobRequest & { type: 'unit-event' },
  ): Promise<JobReply> {
    const job = this.#table.withUnit(unitId, from)
    if (!job) return NO_SUCH_UNIT
    if (!job.sent.isNew(requestId)) return { type: 'noted' }
    const reason = await appendSentEvent(job, { type: 'sent', fromUnit: parseUnitId(unitId)!.index, name, data })
    return reason === undefined ? { type: 'noted' } : { type: 'refused', reason }
  }

  /** Logs a usage sample. Samples beyond `SAMPLES_COUNT_MAX` are dropped. */
  async unitSample(from: PeerId, { unitId, usage }: JobRequest & { type: 'unit-sample' }): Promise<JobReply> {
    const { jobId, index, attempt } = parseUnitId(unitId)!
    await this.#table.record(jobId)?.append((view) => {
      const unit = view.units[index]
      const isRunningThere = unit?.unitId === unitId && unit.node === from && unit.state === 'running'
      if (isFinal(view.state) || !isRunningThere || (view.sampledCount ?? 0) >= SAMPLES_COUNT_MAX) return undefined
      return { type: 'sampled', unit: index, node: from, attempt, usage }
    })
    return { type: 'noted' }
  }

  /** Runs `work`, and turns a `CONFLICT` error into a `refused` reply. */
  async #replyTo(work: () => Promise<void>): Promise<JobReply> {
    try {
      await work()
      return { type: 'noted' }
    } catch (thrown) {
      const { code, message } = asRoostError(thrown)
      if (code !== 'CONFLICT') throw thrown
      return { type: 'refused', reason: shorten(message) }
    }
  }
}

const NO_SUCH_UNIT: JobReply = { type: 'refused', reason: 'this placement attempt was aborted' }

/**
 * Returns the event for a job that a worker wants to preempt (`worker/preemptor.ts`), or undefined if it is already
 * stopping or checkpointing. The job is checkpointed if possible, and restarts as a whole without using a retry. It is
 * cancelled if it must not run twice, or has had so many attempts that its log would grow without bound.
 */
function preempted(view: JobView, { by, reason }: { by: PeerId; reason: string }): JobEventPayload | undefined {
  if (!isActive(view) || view.checkpoints?.making) return undefined
  if (canBeSaved(view)) return nextCheckpoint(view, { reason, sequel: 'anew' })
  if (hasTakenInput(view))
    return { type: 'cancelling', by, reason: shorten(`${reason}; a job that reads your input cannot be moved`) }
  if (view.description.retries.nodeLoss > 0 && view.attempt <= RETRIES_COUNT_MAX)
    return { type: 'retrying', attempt: view.attempt, cause: 'preemption', reason }
  return { type: 'cancelling', by, reason: shorten(`${reason}; the job may not be restarted`) }
}

/** Returns whether to try a checkpoint. False if the last one in this attempt failed. */
function canBeSaved(view: JobView): boolean {
  if (!view.description.checkpoint || !isRunning(view)) return false
  const { lastNumber, lastAtMs = -Infinity, kept } = view.checkpoints ?? {}
  return lastAtMs < view.startedAtMs! || kept?.at(-1)?.number === lastNumber
}
