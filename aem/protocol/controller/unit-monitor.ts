import { asRoostError, Backoff } from '../../../overlay/index.ts'
import { FOLLOW_MS, REPEAT_BACKOFF, shorten } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import {
  isFinal,
  isUnitOver,
  peerListOf,
  type JobEventPayload,
  type JobReply,
  type JobView,
  type ReportedEvent,
  type UnitView,
} from '../model/index.ts'
import { isStopping, retryForever, type JobContext } from '../ports/index.ts'
import { lacksSuspension, sendSuspension, suspensionOutcome } from './suspensions.ts'
import { endingOf, isLeased, silentSinceMs, UnitSilence, type SilencePorts } from './unit-silence.ts'

const DEPARTED_POLL_MS = 2_000

/**
 * Monitors the units of placed jobs. Workers push their own reports. The monitor retries commands such as start and
 * stop, polls a unit's log after a silence or restart, and declares units lost when `UnitSilence` says so.
 * `attempt-end.ts` decides what happens next.
 *
 * If the node returns during the same attempt, the unit is restored in its current state. If it returns later, it is
 * told to stop the unit.
 */
export class UnitMonitor {
  readonly #context: JobContext
  readonly #ports: UnitMonitorPorts

  constructor(ports: UnitMonitorPorts) {
    this.#context = ports.context
    this.#ports = ports
  }

  /** Monitors one unit until it exits or its attempt ends. */
  async follow(job: ControlledJob, index: number): Promise<void> {
    const waker = job.following[index]!
    const backoff = new Backoff(this.#context.runtime.rng, REPEAT_BACKOFF)
    const acknowledged: Acknowledged = { start: false, stop: false, asOf: undefined }
    const { unitId } = job.view.units[index]!
    let silence: UnitSilence | undefined
    let answeredMs = this.#context.runtime.nowMs
    for (;;) {
      // This unit may be the last that was waited for, by its reply or by its end.
      if (job.view.suspending)
        await retryForever(this.#context, job.id, () => job.append((view) => suspensionOutcome(job, view)))
      const unit = job.view.units[index]
      if (isFinal(job.view.state) || !unit || unit.unitId !== unitId || unit.state === 'exited') return
      if (unit.state === 'lost') {
        if (job.view.description.service) return
        await waker.wait(FOLLOW_MS)
        continue
      }
      const failure = await this.#ask(job, unit, acknowledged)
      if (failure === undefined) {
        silence = undefined
        answeredMs = this.#context.runtime.nowMs
        backoff.reset()
        if (silentSinceMs(job.view, index) !== undefined) await this.#logReturn(job, unit)
        // A stopping daemon still answers after it has announced its departure.
        const restMs = this.#ports.nodes.get(unit.node!)?.state === 'left' ? DEPARTED_POLL_MS : FOLLOW_MS
        if (isFullyReported(job, index, acknowledged)) await waker.wait(restMs)
        continue
      }
      silence ??= new UnitSilence(this.#ports, job, answeredMs)
      const verdict = await silence.review(unit, failure.lost)
      if (verdict.type === 'lost') await this.#lose(job, unit, verdict.reason)
      else await waker.wait(Math.min(backoff.next(), Math.max(1, verdict.untilMs - this.#context.runtime.nowMs)))
    }
  }

  async #logReturn(job: ControlledJob, { index, unitId, node, attempt }: UnitView): Promise<void> {
    const found = {
      type: 'unit-found',
      unit: index,
      node: node!,
      attempt: attempt!,
      reason: 'its node is reachable again',
    } as const
    const isSilent = (view: JobView): boolean =>
      view.units[index]?.unitId === unitId && silentSinceMs(view, index) !== undefined
    await retryForever(this.#context, job.id, () => job.append((view) => (isSilent(view) ? found : undefined)))
  }

  /**
   * Sends the next pending command, or polls the unit's log. Returns undefined on success; `lost` marks a permanent
   * failure.
   */
  async #ask(job: ControlledJob, unit: UnitView, acknowledged: Acknowledged): Promise<{ lost?: string } | undefined> {
    const unitId = unit.unitId!
    const node = unit.node!
    try {
      const ending = endingOf(job.view, unit)
      if (ending && !acknowledged.stop) {
        await this.#context.ask(node, { type: 'stop', unitId, reason: ending.reason })
        acknowledged.stop = true
      } else if (!ending && unit.state === 'starting' && job.view.activeUnit === unit.index) {
        // This is repeated until the copy runs, because a worker that restarts forgets it.
        await this.#context.ask(node, { type: 'start', unitId, isActive: true })
      } else if (unit.state === 'starting' && !acknowledged.start) {
        const reply = await this.#context.ask(node, { type: 'start', unitId })
        if (reply.type === 'refused')
          return { lost: `${this.#context.nameOf(node)} did not start the unit: ${reply.reason}` }
        acknowledged.start = true
        return undefined
      } else if (!ending && lacksSuspension(job, unit)) {
        return (await sendSuspension(this.#context, job, unit)) ? undefined : {}
      } else if (!ending && unit.state === 'running' && acknowledged.asOf !== job.view.peerListNumber) {
        const peerList = peerListOf(job.view)!
        const reply = await this.#context.ask(node, { type: 'regroup', unitId, ...peerList })
        if (reply.type === 'refused') return {}
        acknowledged.asOf = peerList.asOf
        return undefined
      } else if (!ending && unit.state === 'running' && acknowledged.update !== job.view.update) {
        const { update } = job.view
        if ((await this.#context.ask(node, { type: 'settle-limit', unitId })).type === 'refused') return {}
        acknowledged.update = update
        return undefined
      }
      const reply: JobReply = await this.#context.ask(node, { type: 'unit-events', unitId, from: 1 })
      if (reply.type === 'events') await this.#ports.onUnitEvents(job, unit, reply.events)
      return undefined
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      if (asRoostError(thrown).code === 'UNIT_NOT_FOUND')
        return { lost: `${this.#context.nameOf(node)} has no record of the unit` }
      return {}
    }
  }

  async #lose(job: ControlledJob, { index, unitId, node, attempt }: UnitView, reason: string): Promise<void> {
    const lost: JobEventPayload = {
      type: 'unit-lost',
      unit: index,
      node: node!,
      attempt: attempt!,
      reason: shorten(reason),
    }
    const isStill = (view: JobView): boolean => {
      const unit = view.units[index]
      if (isFinal(view.state) || !unit || unit.unitId !== unitId || isUnitOver(unit)) return false
      // The lease may just have been renewed.
      return !isLeased(view, unit, this.#ports) || this.#context.runtime.nowMs >= job.leaseEndsMs(index)
    }
    await retryForever(this.#context, job.id, () => job.append((view) => (isStill(view) ? lost : undefined)))
    this.#ports.onLost(job)
  }
}

export interface UnitMonitorPorts extends SilencePorts {
  /** Applies events read from a unit's log. */
  readonly onUnitEvents: (job: ControlledJob, unit: UnitView, unitEvents: readonly ReportedEvent[]) => Promise<unknown>
  /** Called when a unit is lost, which may end its job. */
  readonly onLost: (job: ControlledJob) => void
}

/**
 * The commands that the worker has acknowledged to this controller. All are idempotent, so a new controller resends
 * them.
 */
interface Acknowledged {
  start: boolean
  stop: boolean
  asOf: number | undefined
  update?: JobView['update']
}

function isFullyReported(job: ControlledJob, index: number, acknowledged: Acknowledged): boolean {
  const { view } = job
  const unit = view.units[index]
  if (!unit) return false
  if (endingOf(view, unit)) return acknowledged.stop
  if (unit.state !== 'running') return true
  if (acknowledged.update !== view.update) return false
  return !lacksSuspension(job, unit) && !suspensionOutcome(job, view) && acknowledged.asOf === view.peerListNumber
}
