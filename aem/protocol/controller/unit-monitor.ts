import { asRoostError, Backoff, type PeerId } from '../../../overlay/index.ts'
import { FOLLOW_MS, REPEAT_BACKOFF, shorten, utcText } from '../base/index.ts'
import type { ControlledJob, Decision } from '../log/index.ts'
import {
  allocationEndOf,
  isFinal,
  isHeldForCommand,
  isUnitOver,
  peerListOf,
  type JobEventPayload,
  type JobReply,
  type JobView,
  type ReportedEvent,
  type UnitView,
} from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { isStopping, retryForever, unlessStopping, type JobContext, type NodesPort } from '../ports/index.ts'
import { MAY_STILL_RUN } from './attempt-end.ts'
import { canMove, describeWait, patienceFor, type Patience } from './patience.ts'

const DEPARTED_POLL_MS = 2_000

/**
 * Monitors the units of placed jobs. Workers push their own reports. The monitor retries commands such as start and
 * stop, polls a unit's log after a silence or restart, and declares units lost.
 *
 * Once a silent unit's lease has certainly expired, it is safe to run it elsewhere. If its worker freezes it, the unit is
 * declared lost only when waiting no longer pays (`patience.ts`). The wait is logged, so a new controller continues it.
 * An unleased unit is lost when its node denies having it, or is down for longer than the grace period. With
 * `on-node-loss: wait`, only a denial counts, and for an awaited unit also the node's removal from the grid.
 * `attempt-end.ts` decides what happens next.
 *
 * If the node returns during the same attempt, the unit is restored in its current state. If it returns later, it is
 * told to stop the unit.
 */
export class UnitMonitor {
  readonly #context: JobContext
  readonly #nodes: NodesPort
  readonly #placer: UnitMonitorPorts['placer']
  readonly #isNodeRemoved: UnitMonitorPorts['isNodeRemoved']
  readonly #graceMs: number
  readonly #onUnitEvents: (job: ControlledJob, unit: UnitView, unitEvents: readonly ReportedEvent[]) => Promise<unknown>
  readonly #onLost: (job: ControlledJob) => void

  constructor(
    { context, nodes, placer, isNodeRemoved, onUnitEvents, onLost }: UnitMonitorPorts,
    { graceMs }: { graceMs: number },
  ) {
    this.#context = context
    this.#nodes = nodes
    this.#placer = placer
    this.#isNodeRemoved = isNodeRemoved
    this.#graceMs = graceMs
    this.#onUnitEvents = onUnitEvents
    this.#onLost = onLost
  }

  /** Monitors one unit until it exits or its attempt ends. */
  async follow(job: ControlledJob, index: number): Promise<void> {
    const waker = job.following[index]!
    const backoff = new Backoff(this.#context.runtime.rng, REPEAT_BACKOFF)
    const acknowledged: Acknowledged = { start: false, stop: false, isSuspended: undefined, asOf: undefined }
    const { unitId } = job.view.units[index]!
    let downSinceMs: number | undefined
    for (;;) {
      const unit = job.view.units[index]
      if (isFinal(job.view.state) || !unit || unit.unitId !== unitId || unit.state === 'exited') return
      if (unit.state === 'lost') {
        if (job.view.description.service) return
        await waker.wait(FOLLOW_MS)
        continue
      }
      const failure = await this.#ask(job, unit, acknowledged)
      if (failure === undefined) {
        downSinceMs = undefined
        backoff.reset()
        if (silentSinceMs(job.view, index) !== undefined) await this.#logReturn(job, unit)
        // A stopping daemon still answers after it has announced its departure.
        const restMs = this.#nodes.get(unit.node!)?.state === 'left' ? DEPARTED_POLL_MS : FOLLOW_MS
        if (isFullyReported(job.view, index, acknowledged)) await waker.wait(restMs)
        continue
      }
      const { nowMs } = this.#context.runtime
      downSinceMs = this.#isDown(unit, job.view) ? (downSinceMs ?? nowMs) : undefined
      const lostAtMs = this.#lostAtMs(job, index, downSinceMs)
      const isAwaitedNow =
        downSinceMs !== undefined && nowMs - downSinceMs >= this.#graceMs && this.#isAwaited(job.view, index)
      if (isAwaitedNow) await this.#logSilence(job, unit, this.#wallMsAt(downSinceMs!))
      if (nowMs >= lostAtMs && failure.lost === undefined && (await this.#keepsWaiting(job, unit)))
        await waker.wait(backoff.next())
      else if (nowMs >= lostAtMs)
        await this.#lose(job, unit, failure.lost ?? this.#silenceOf(job.view, unit, downSinceMs))
      else if (failure.lost !== undefined && !isLeased(job.view, index)) await this.#lose(job, unit, failure.lost)
      else await waker.wait(Math.min(backoff.next(), Math.max(1, lostAtMs - nowMs)))
    }
  }

  /** Returns the time from which a unit on a silent node may count as lost. */
  #lostAtMs(job: ControlledJob, index: number, downSinceMs = Infinity): number {
    if (isLeased(job.view, index)) return job.leaseEndsMs(index)
    // A reservation runs nothing that could finish in the meantime, so report the loss at once.
    if (job.view.reserved) return downSinceMs
    const isPatient = job.view.description.onNodeLoss === 'wait' && !isUnwanted(job.view, job.view.units[index])
    return isPatient || this.#isAwaited(job.view, index) ? Infinity : downSinceMs + this.#graceMs
  }

  #isAwaited(view: JobView, index: number): boolean {
    const unit = view.units[index]
    if (!view.terms?.isAwaited || unit?.node === undefined || unit.leaseMs !== undefined) return false
    return !isUnwanted(view, unit) && !this.#isNodeRemoved(unit.node)
  }

  /** Decides whether to keep waiting for a unit whose lease has expired, and logs the start of the wait. */
  async #keepsWaiting(job: ControlledJob, unit: UnitView): Promise<boolean> {
    const { view } = job
    const { index } = unit
    if (!isLeased(view, index) || view.retrying || endingOf(view, unit) || this.#isNodeRemoved(unit.node!)) return false
    const { nowMs, wallMs } = this.#context.runtime
    const renewedMs = job.renewedMs(index)
    const sinceMs = silentSinceMs(view, index) ?? this.#wallMsAt(renewedMs)
    const patience = patienceFor(view, sinceMs, job.leaseEndsMs(index) - renewedMs)
    const silentMs = Math.max(nowMs - renewedMs, wallMs - sinceMs)
    if (!patience || silentMs >= patience.loseAfterMs) return false
    if (silentMs >= patience.moveAfterMs) {
      const isSilent = (other: UnitView): boolean =>
        other.index === index || (!isUnitOver(other) && this.#isDown(other, view))
      if (await canMove(this.#placer, job, silentMs, view.units.filter(isSilent).length).catch(unlessStopping))
        return false
    }
    await this.#logSilence(job, unit, sinceMs, patience)
    return true
  }

  /** Logs that the job waits for a silent unit, unless the log says so already. A failed write is repeated next time. */
  async #logSilence(
    job: ControlledJob,
    { index, unitId, node }: UnitView,
    sinceMs: number,
    patience?: Patience,
  ): Promise<void> {
    const decide: Decision = (view) => {
      const unit = view.units[index]
      if (!unit || unit.unitId !== unitId || isUnitOver(unit) || silentSinceMs(view, index) !== undefined)
        return undefined
      // Released versions would read the event as dropping the units that are joining.
      if (view.units.some(({ state }) => state === 'waiting')) return undefined
      const reason = describeWait(view, this.#context.nameOf(node!), sinceMs, patience)
      return { type: 'delayed', reason, silent: { unit: index, sinceMs } }
    }
    await job.append(decide).catch(unlessStopping)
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

  /** Converts a monotonic time to Unix time. */
  #wallMsAt(atMs: number): number {
    const { nowMs, wallMs } = this.#context.runtime
    return Math.max(0, Math.floor(wallMs - (nowMs - atMs)))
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
      } else if (!ending && unit.state === 'running' && acknowledged.isSuspended !== job.view.suspension?.isOn) {
        const { isOn } = job.view.suspension!
        const reply = await this.#context.ask(node, { type: 'suspend', unitId, isOn })
        if (reply.type === 'refused') return {}
        acknowledged.isSuspended = isOn
        return undefined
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
      if (reply.type === 'events') await this.#onUnitEvents(job, unit, reply.events)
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
      return !isLeased(view, index) || this.#context.runtime.nowMs >= job.leaseEndsMs(index)
    }
    await retryForever(this.#context, job.id, () => job.append((view) => (isStill(view) ? lost : undefined)))
    this.#onLost(job)
  }

  /**
   * Returns whether the unit's node is down. A batch cluster keeps running without its gateway, so a known gateway
   * counts as down only if the unit is no longer wanted.
   */
  #isDown(unit: UnitView, view: JobView): boolean {
    if (unit.node === this.#context.runtime.self) return false
    const { state, attributes } = this.#nodes.get(unit.node!) ?? {}
    if (attributes?.['BatchSystem'] !== undefined && !isUnwanted(view, unit)) return false
    return state !== 'alive' && state !== 'suspect'
  }

  #silenceOf(view: JobView, unit: UnitView, downSinceMs: number | undefined): string {
    const node = unit.node!
    if (view.terms?.isAwaited && unit.leaseMs === undefined && this.#isNodeRemoved(node))
      return `${MAY_STILL_RUN}${this.#context.nameOf(node)} was removed from the grid`
    if (downSinceMs === undefined) return `${this.#context.nameOf(node)} is not responding`
    return `${this.#context.nameOf(node)} has been unreachable since ${utcText(this.#wallMsAt(downSinceMs))}`
  }
}

export interface UnitMonitorPorts {
  readonly context: JobContext
  readonly nodes: NodesPort
  readonly placer: Pick<Placer, 'hasOtherNode'>
  readonly isNodeRemoved: (node: PeerId) => boolean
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
  isSuspended: boolean | undefined
  asOf: number | undefined
  update?: JobView['update']
}

/** Returns the Unix time since which the log shows a unit as silent, if it does. */
function silentSinceMs({ silences }: JobView, index: number): number | undefined {
  return silences?.find(({ unit }) => unit === index)?.sinceMs
}

function isFullyReported(view: JobView, index: number, acknowledged: Acknowledged): boolean {
  const unit = view.units[index]
  if (!unit) return false
  if (endingOf(view, unit)) return acknowledged.stop
  if (unit.state !== 'running') return true
  if (acknowledged.update !== view.update) return false
  return acknowledged.isSuspended === view.suspension?.isOn && acknowledged.asOf === view.peerListNumber
}

/** Returns whether the job was cancelled or the unit removed, so that losing its node costs nothing. */
function isUnwanted({ cancelling }: JobView, unit: UnitView | undefined): boolean {
  return cancelling !== undefined || unit?.isGivenBack === true
}

/** Returns the reason why the unit must stop, if any. */
function endingOf(view: JobView, unit: UnitView): { reason: string } | undefined {
  if (isHeldForCommand(view, unit)) return undefined
  const removal = unit.isGivenBack && { reason: 'the unit was removed from the job' }
  return view.cancelling ?? view.retrying ?? allocationEndOf(view) ?? removal
}

/**
 * Returns whether the lease must expire before the unit is declared lost. A cancelled job is never retried, so it need
 * not wait.
 */
function isLeased(view: JobView, index: number): boolean {
  return view.units[index]?.leaseMs !== undefined && !view.cancelling
}
