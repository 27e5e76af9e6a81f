import { availabilityOf, type PeerId } from '../../../overlay/index.ts'
import { FOLLOW_MS, utcText } from '../base/index.ts'
import { expiryMsOf, type ControlledJob, type Decision } from '../log/index.ts'
import { allocationEndOf, isHeldForCommand, isUnitOver, type JobView, type UnitView } from '../model/index.ts'
import type { Placer } from '../placement/index.ts'
import { unlessStopping, type JobContext, type NodesPort } from '../ports/index.ts'
import { MAY_STILL_RUN } from './attempt-end.ts'
import { closedLease } from './lease-length.ts'
import { canMove, describeWait, patienceFor, type Wait } from './patience.ts'

/**
 * How long a controller must have been awake and in touch with other nodes before it gives up a unit that could go on.
 * Membership needs this long to notice that it is this node that is cut off, or to find the worker again afterwards.
 */
const IN_TOUCH_MS = 20_000
/** A longer gap between two reviews means that this node has slept. */
const REVIEW_GAP_MS_MAX = 2 * FOLLOW_MS
/** How long a node has to start its job plugin once its protocol version matches again. */
const UPGRADED_START_MS = 120_000

export interface SilencePorts {
  readonly context: JobContext
  readonly nodes: NodesPort
  /** The node at which the jobs were submitted. */
  readonly origin: PeerId
  readonly placer: Pick<Placer, 'hasOtherNode'>
  readonly isNodeRemoved: (node: PeerId) => boolean
  readonly isNodeDead: (node: PeerId) => boolean
  /** How long a node may be down before its unleased units count as lost. */
  readonly graceMs: number
}

export type Verdict =
  | { readonly type: 'lost'; readonly reason: string }
  /** Review again after the next failure, and at `untilMs` at the latest. */
  | { readonly type: 'wait'; readonly untilMs: number }

/**
 * Decides when a unit whose node does not answer counts as lost. One instance covers one unbroken silence.
 *
 * Once the unit's lease has certainly expired, it is safe to run it elsewhere. If its worker freezes it, the unit is lost
 * only when waiting no longer pays (`patience.ts`). The wait is logged, so a new controller continues it. An unleased
 * unit is lost when its node denies having it, or is down for longer than the grace period. With `on-node-loss: wait`,
 * only a denial counts, and for an awaited unit also the node's removal from the grid. A cancelled job waits like any other,
 * because its successors must not run beside it.
 */
export class UnitSilence {
  readonly #ports: SilencePorts
  readonly #job: ControlledJob
  #downSinceMs = Infinity
  /** When the unit's node was last known to be up with another protocol version. */
  #otherProtocolMs = -Infinity
  #inTouchSinceMs: number
  #reviewedMs: number
  #logged: Wait['type'] | undefined

  /** `answeredMs` is when the unit's node last answered, or when this controller took the unit over. */
  constructor(ports: SilencePorts, job: ControlledJob, answeredMs: number) {
    this.#inTouchSinceMs = this.#reviewedMs = answeredMs
    this.#ports = ports
    this.#job = job
  }

  /** Reviews the unit after a failed request. `denial` is set if its node has answered that it will never run it. */
  async review(unit: UnitView, denial: string | undefined): Promise<Verdict> {
    this.#observe(unit)
    const lost = { type: 'lost', reason: denial ?? this.#describeLoss(unit) } as const
    const isWithLease = isLeased(this.#job.view, unit, this.#ports)
    if ((denial !== undefined && !isWithLease) || this.#job.view.cancelling?.isForced) return lost
    const untilMs = await (isWithLease ? this.#reviewLeased(unit, denial) : this.#reviewUnleased(unit))
    return untilMs === undefined ? lost : { type: 'wait', untilMs }
  }

  #observe(unit: UnitView): void {
    const { nowMs } = this.#ports.context.runtime
    if (this.#ports.nodes.get(unit.node!)?.protocol !== undefined) this.#otherProtocolMs = nowMs
    this.#downSinceMs = this.#isDown(unit) ? Math.min(this.#downSinceMs, nowMs) : Infinity
    if (nowMs - this.#reviewedMs > REVIEW_GAP_MS_MAX) this.#inTouchSinceMs = nowMs
    this.#inTouchSinceMs = this.#mayBeCutOff(unit) ? Infinity : Math.min(this.#inTouchSinceMs, nowMs)
    this.#reviewedMs = nowMs
  }

  /** Returns until when to wait, or undefined if the unit is lost. */
  async #reviewLeased(unit: UnitView, denial: string | undefined): Promise<number | undefined> {
    const { context, placer, isNodeRemoved, graceMs } = this.#ports
    const { nowMs, wallMs } = context.runtime
    const job = this.#job
    const { view } = job
    const [renewedMs, endsMs, expiryMs] = [
      job.renewedMs(unit.index),
      job.leaseEndsMs(unit.index),
      expiryMsOf(unit.leaseMs!),
    ]
    const sinceMs = silentSinceMs(view, unit.index) ?? this.#wallMsAt(renewedMs)
    const silentMs = Math.max(nowMs - renewedMs, wallMs - sinceMs)
    const isExtended = endsMs > renewedMs + expiryMs
    const frozenMs = isExtended ? Math.floor(silentMs + endsMs - nowMs) : expiryMs
    const usual = patienceFor(view, sinceMs, { expiryMs, frozenMs })
    const patience = usual && this.#awaitsUpgrade(unit) ? { ...usual, moveAfterMs: Infinity } : usual
    if (nowMs < endsMs) {
      if (this.#isDown(unit) || nowMs - renewedMs >= unit.leaseMs!)
        await job.append(() => closedLease(job, unit, context.runtime.nowMs)).catch(unlessStopping)
      if (isExtended && (nowMs - renewedMs >= expiryMs || nowMs - this.#downSinceMs >= graceMs))
        await this.#logWait(unit, sinceMs, { type: 'running', frozenMs, ...patience })
      return endsMs
    }
    if (denial !== undefined || endingOf(view, unit) || view.retrying || isNodeRemoved(unit.node!)) return undefined
    if (!patience || silentMs >= patience.loseAfterMs) return undefined
    const isDue = silentMs >= patience.moveAfterMs
    if (isDue && !this.#isInTouch) return this.#waitForContact(unit, sinceMs, frozenMs)
    if (isDue) {
      const isSilent = (other: UnitView): boolean =>
        other.index === unit.index || (!isUnitOver(other) && this.#isDown(other))
      const count = view.units.filter(isSilent).length
      if (await canMove(placer, job, silentMs, count).catch(unlessStopping)) return undefined
    }
    await this.#logWait(unit, sinceMs, { type: 'frozen', ...patience })
    return Infinity
  }

  async #reviewUnleased(unit: UnitView): Promise<number | undefined> {
    const { context, isNodeRemoved, graceMs } = this.#ports
    const { nowMs, wallMs } = context.runtime
    const { view } = this.#job
    // A reservation runs nothing that could finish in the meantime, so report the loss at once.
    if (view.reserved) return this.#downSinceMs <= nowMs ? undefined : Infinity
    if (nowMs < this.#downSinceMs + graceMs) return this.#downSinceMs + graceMs
    if (this.#isUnwanted(unit)) return undefined
    if (view.description.onNodeLoss === 'wait') return Infinity
    if (isNodeRemoved(unit.node!)) return undefined
    const sinceMs = silentSinceMs(view, unit.index) ?? this.#wallMsAt(this.#downSinceMs)
    const { isAwaited, frozenMsMax } = view.terms ?? {}
    if (isAwaited && wallMs - sinceMs < (frozenMsMax ?? Infinity)) {
      await this.#logWait(unit, sinceMs, { type: 'awaited', cause: frozenMsMax === undefined ? 'no-node' : 'no-retry' })
      return Infinity
    }
    if (this.#startedAtOrigin(unit)) {
      await this.#logWait(unit, sinceMs, { type: 'awaited', cause: 'no-replica' })
      return Infinity
    }
    return this.#inTouchSinceMs === Infinity ? this.#waitForContact(unit, sinceMs) : undefined
  }

  /**
   * Returns whether an unleased unit was started by its origin before the log had replicas. It cannot be retried, and
   * its node may only be asleep, so giving it up would gain nothing.
   */
  #startedAtOrigin({ node }: UnitView): boolean {
    const { terms, description } = this.#job.view
    return node === this.#ports.origin && !terms?.isAwaited && !description.interactive
  }

  get #isInTouch(): boolean {
    return this.#ports.context.runtime.nowMs - this.#inTouchSinceMs >= IN_TOUCH_MS
  }

  async #waitForContact(unit: UnitView, sinceMs: number, frozenMs?: number): Promise<number> {
    if (this.#inTouchSinceMs === Infinity) await this.#logWait(unit, sinceMs, { type: 'isolated', frozenMs })
    return this.#inTouchSinceMs + IN_TOUCH_MS
  }

  /**
   * Returns whether this node reaches no other, so that the worker may well be fine. A server that misses only a machine
   * that sleeps has no such doubt.
   */
  #mayBeCutOff({ node }: UnitView): boolean {
    const { context, nodes } = this.#ports
    const staysUp = (id: PeerId): boolean =>
      availabilityOf({ attributes: nodes.get(id)?.attributes ?? {} })?.kind === 'always'
    const { self } = context.runtime
    if (node === self || (staysUp(self) && !staysUp(node!))) return false
    return nodes.list?.().every(({ id, state }) => id === self || state !== 'alive') === true
  }

  /** Logs what the job waits for, unless the log says so already. A failed write is repeated at the next review. */
  async #logWait({ index, unitId, node }: UnitView, sinceMs: number, wait: Wait): Promise<void> {
    if (this.#logged === wait.type && silentSinceMs(this.#job.view, index) !== undefined) return
    const decide: Decision = (view) => {
      const unit = view.units[index]
      if (!unit || unit.unitId !== unitId || isUnitOver(unit)) return undefined
      const reason = describeWait(view, this.#ports.context.nameOf(node!), sinceMs, wait)
      if (view.silences?.some((silence) => silence.unit === index && silence.reason === reason)) return undefined
      const frozenMs = 'frozenMs' in wait ? wait.frozenMs : undefined
      const frozen = frozenMs !== undefined && { frozenAtMs: Math.ceil(sinceMs + frozenMs) }
      return { type: 'delayed', reason, silent: { unit: index, sinceMs, ...frozen } }
    }
    if ((await this.#job.append(decide).catch(unlessStopping)) !== undefined) this.#logged = wait.type
  }

  /** Converts a monotonic time to Unix time. */
  #wallMsAt(atMs: number): number {
    const { nowMs, wallMs } = this.#ports.context.runtime
    return Math.max(0, Math.floor(wallMs - (nowMs - atMs)))
  }

  /**
   * Returns whether a unit's node is down. A batch cluster keeps running without its gateway, so a known gateway counts
   * as down only if the unit is no longer wanted.
   */
  #isDown(unit: UnitView): boolean {
    const { context, nodes } = this.#ports
    if (unit.node === context.runtime.self || this.#awaitsUpgrade(unit)) return false
    const { state, attributes } = nodes.get(unit.node!) ?? {}
    if (attributes?.['BatchSystem'] !== undefined && !this.#isUnwanted(unit)) return false
    return state !== 'alive' && state !== 'suspect'
  }

  /** Returns whether a wanted unit's node is up with another protocol version, or is starting after its upgrade. */
  #awaitsUpgrade(unit: UnitView): boolean {
    const sinceMs = this.#ports.context.runtime.nowMs - this.#otherProtocolMs
    return sinceMs < UPGRADED_START_MS && !this.#isUnwanted(unit)
  }

  /** Returns whether nothing depends on a unit's having stopped. */
  #isUnwanted(unit: UnitView): boolean {
    return unit.isGivenBack === true || isWrittenOff(this.#job.view, unit, this.#ports)
  }

  #describeLoss(unit: UnitView): string {
    const { context, isNodeRemoved } = this.#ports
    const { view } = this.#job
    const name = context.nameOf(unit.node!)
    const isAwaited = view.terms?.isAwaited && unit.leaseMs === undefined
    if (isAwaited && isNodeRemoved(unit.node!)) return `${MAY_STILL_RUN}${name} was removed from the grid`
    if (this.#downSinceMs === Infinity) return `${name} is not responding`
    const sinceMs = silentSinceMs(view, unit.index) ?? this.#wallMsAt(this.#downSinceMs)
    const doubt = isAwaited && !this.#isUnwanted(unit) ? MAY_STILL_RUN : ''
    return `${doubt}${name} has been unreachable since ${utcText(sinceMs)}`
  }
}

/** Returns the Unix time since which the log shows a unit as silent, if it does. */
export function silentSinceMs({ silences }: JobView, index: number): number | undefined {
  return silences?.find(({ unit }) => unit === index)?.sinceMs
}

/** Returns the reason why the unit must stop, if any. */
export function endingOf(view: JobView, unit: UnitView): { reason: string } | undefined {
  if (isHeldForCommand(view, unit)) return undefined
  const removal = unit.isGivenBack && { reason: 'the unit was removed from the job' }
  return view.cancelling ?? view.retrying ?? allocationEndOf(view) ?? removal
}

type Roster = Pick<SilencePorts, 'isNodeRemoved' | 'isNodeDead'>

/** Returns whether the lease must expire before the unit is declared lost. */
export function isLeased(view: JobView, unit: UnitView, roster: Roster): boolean {
  return unit.leaseMs !== undefined && !isWrittenOff(view, unit, roster)
}

/** Returns whether somebody has declared a unit's machine dead. For a cancelled job, its removal is enough. */
function isWrittenOff({ cancelling }: JobView, { node }: UnitView, { isNodeRemoved, isNodeDead }: Roster): boolean {
  return isNodeDead(node!) || (cancelling !== undefined && (cancelling.isForced === true || isNodeRemoved(node!)))
}
