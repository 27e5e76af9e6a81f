import { asRoostError, type PeerId } from '../../../overlay/index.ts'
import { Backoff, FOLLOW_MS, REPEAT_BACKOFF, shorten, utcText } from '../base/index.ts'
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
import { isStopping, retryForever, type JobContext, type NodesPort } from '../ports/index.ts'

/**
 * Follows the units of placed jobs to their ends. Nodes report what happens; the follower repeats what must get through (start, stop), reads
 * a unit's log after a silence or a restart, and says when a unit is lost.
 *
 * A unit under a lease is lost when its node does not answer and the lease is surely over: then it can run anew elsewhere. One without is lost
 * when its node has been away for longer than the grace, or answers that it has no such unit; where the job waits for its nodes, only by
 * such an answer. What follows is for `attempt-end.ts` to say. A node that comes back while the attempt still counts brings its unit back
 * with it, as whatever it has become; one that comes back later is told to end it.
 */
export class UnitMonitor {
  readonly #context: JobContext
  readonly #nodes: NodesPort
  readonly #graceMs: number
  readonly #onUnitEvents: (job: ControlledJob, unit: UnitView, unitEvents: readonly ReportedEvent[]) => Promise<unknown>
  readonly #onLost: (job: ControlledJob) => void

  constructor({ context, nodes, onUnitEvents, onLost }: UnitMonitorPorts, { graceMs }: { graceMs: number }) {
    this.#context = context
    this.#nodes = nodes
    this.#graceMs = graceMs
    this.#onUnitEvents = onUnitEvents
    this.#onLost = onLost
  }

  /** Until the unit has exited or its attempt is over. */
  async follow(job: ControlledJob, index: number): Promise<void> {
    const waker = job.following[index]!
    const backoff = new Backoff(this.#context.runtime.rng, REPEAT_BACKOFF)
    const acknowledged: Acknowledged = { start: false, stop: false, isSuspended: undefined, asOf: undefined }
    const { unitId } = job.view.units[index]!
    let awaySinceMs: number | undefined
    for (;;) {
      const unit = job.view.units[index]
      if (isFinal(job.view.state) || !unit || unit.unitId !== unitId || unit.state === 'exited') return
      if (unit.state === 'lost') {
        await waker.wait(FOLLOW_MS)
        continue
      }
      const failure = await this.#ask(job, unit, acknowledged)
      if (failure === undefined) {
        awaySinceMs = undefined
        backoff.reset()
        if (isFullyReported(job.view, index, acknowledged)) await waker.wait(FOLLOW_MS)
        continue
      }
      const { nowMs } = this.#context.runtime
      awaySinceMs = this.#isAway(unit, job.view) ? (awaySinceMs ?? nowMs) : undefined
      const givenUpMs = this.#givenUpMs(job, index, awaySinceMs)
      if (nowMs >= givenUpMs) await this.#lose(job, unit, failure.lost ?? this.#silenceOf(unit.node!, awaySinceMs))
      else if (failure.lost !== undefined && !isLeased(job.view, index)) await this.#lose(job, unit, failure.lost)
      else await waker.wait(Math.min(backoff.next(), Math.max(1, givenUpMs - nowMs)))
    }
  }

  /** Until when a unit whose node does not answer is waited for. */
  #givenUpMs(job: ControlledJob, index: number, awaySinceMs = Infinity): number {
    if (isLeased(job.view, index)) return job.leaseEndsMs(index)
    // Nothing of it runs that could come to an end meanwhile: its owner is told at once.
    if (job.view.reserved) return awaySinceMs
    const isAwaited = job.view.description.onNodeLoss === 'wait' && !isUnwanted(job.view, job.view.units[index])
    return isAwaited ? Infinity : awaySinceMs + this.#graceMs
  }

  /** Says to the unit's node what it must hear, or reads its log; a failure with `lost` is one that no repetition mends. */
  async #ask(job: ControlledJob, unit: UnitView, acknowledged: Acknowledged): Promise<{ lost?: string } | undefined> {
    const unitId = unit.unitId!
    const node = unit.node!
    try {
      const ending = endingOf(job.view, unit)
      if (ending && !acknowledged.stop) {
        await this.#context.ask(node, { type: 'stop', unitId, reason: ending.reason })
        acknowledged.stop = true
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
      // It may have been renewed a moment ago.
      return !isLeased(view, index) || this.#context.runtime.nowMs >= job.leaseEndsMs(index)
    }
    await retryForever(this.#context, job.id, () => job.append((view) => (isStill(view) ? lost : undefined)))
    this.#onLost(job)
  }

  /** A cluster goes on without the machine that speaks for it: as long as that one is remembered, only who wants the unit no more gives it up. */
  #isAway(unit: UnitView, view: JobView): boolean {
    if (unit.node === this.#context.runtime.self) return false
    const { state, attributes } = this.#nodes.get(unit.node!) ?? {}
    if (attributes?.['BatchSystem'] !== undefined && !isUnwanted(view, unit)) return false
    return state !== 'alive' && state !== 'suspect'
  }

  #silenceOf(node: PeerId, awaySinceMs: number | undefined): string {
    const { nowMs, wallMs } = this.#context.runtime
    if (awaySinceMs === undefined) return `${this.#context.nameOf(node)} is not responding`
    return `${this.#context.nameOf(node)} has been unreachable since ${utcText(wallMs - (nowMs - awaySinceMs))}`
  }
}

export interface UnitMonitorPorts {
  readonly context: JobContext
  readonly nodes: NodesPort
  /** Takes what a unit's log says, wherever it was heard. */
  readonly onUnitEvents: (job: ControlledJob, unit: UnitView, unitEvents: readonly ReportedEvent[]) => Promise<unknown>
  /** A unit was lost: perhaps the last one that the job waited for. */
  readonly onLost: (job: ControlledJob) => void
}

/** What the node has acknowledged in this life of the controller; the rest is said again, which does no harm. */
interface Acknowledged {
  start: boolean
  stop: boolean
  isSuspended: boolean | undefined
  asOf: number | undefined
}

function isFullyReported(view: JobView, index: number, acknowledged: Acknowledged): boolean {
  const unit = view.units[index]
  if (!unit) return false
  if (endingOf(view, unit)) return acknowledged.stop
  if (unit.state !== 'running') return true
  return acknowledged.isSuspended === view.suspension?.isOn && acknowledged.asOf === view.peerListNumber
}

/** Whether its owner has taken back that it runs: nothing is lost then with its node. */
function isUnwanted({ cancelling }: JobView, unit: UnitView | undefined): boolean {
  return cancelling !== undefined || unit?.isGivenBack === true
}

/** Why a unit is to end, where it is. */
function endingOf({ cancelling, retrying }: JobView, { isGivenBack }: UnitView): { reason: string } | undefined {
  return cancelling ?? retrying ?? (isGivenBack ? { reason: 'the unit was removed from the job' } : undefined)
}

/** Whether the end of its lease decides about a unit. A cancelled job never runs anew: nobody has to be sure. */
function isLeased(view: JobView, index: number): boolean {
  return view.units[index]?.leaseMs !== undefined && !view.cancelling
}
