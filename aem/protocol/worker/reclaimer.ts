import { Mutex, type PeerId } from '../../../overlay/index.ts'
import { FINAL_COPY_MS, shorten } from '../base/index.ts'
import {
  inBackground,
  pauseFor,
  unlessStopping,
  type JobContext,
  type WorkerPorts,
  type LendingPort,
} from '../ports/index.ts'
import { askToPreempt, EVICTED } from './eviction.ts'
import type { NodeResources } from './node-resources.ts'
import { RETIRING, RetirementOffers } from './retirement-offers.ts'
import { startOf, steadyMs, type UnitRecord } from './unit-record.ts'

const REVIEW_MS = 1_000
/** How often a suspension is repeated. Without a freezer, a program can arrange to be sent SIGCONT. */
const SUSPEND_AGAIN_MS = 10_000
const ASK_AGAIN_MS = 3_000
/** How often a unit that may stay offers to leave. Each offer can cost its controller a search. */
const OFFER_AGAIN_MS = 10_000
/** How long a unit may continue to download and build during a pause. Those steps cannot be suspended. */
const PREPARE_MS_MAX = 5_000
/** How long a controller has to stop a unit that must leave, without and with a checkpoint. */
export const VACATE_MS = { plain: 10_000, checkpoint: 600_000 } as const

interface ReclaimerPorts {
  readonly lending: LendingPort
  readonly launcher: WorkerPorts['launcher']
  readonly resources: Pick<NodeResources, 'running' | 'inventory'>
  controllerOf(origin: PeerId): PeerId
  end(unit: UnitRecord, reason: string): Promise<void>
}

/** The progress of taking one unit's resources back, in monotonic time. */
interface Progress {
  readonly sinceMs: number
  suspendedMs: number
  askedMs: number
  leavingSinceMs?: number
  /** Whether the controller has agreed to stop the job. */
  isAgreed?: boolean
}

/**
 * Gives a machine back to its owner, in the steps of HTCondor's desktop policy. A unit is first *suspended*, and resumes
 * if the need passes. If it lasts, the unit must *leave*: its controller is asked to preempt it, which takes a checkpoint
 * if possible. If the controller does not stop it in time, the unit is *evicted* (`eviction.ts`). Only the second step
 * depends on another node. If the owner has set no deadline, a running unit only offers to leave, and only once waiting
 * costs more than starting again. So does a unit that the owner's programs leave almost no CPU time.
 */
export class Reclaimer {
  readonly #context: JobContext
  readonly #ports: ReclaimerPorts
  readonly #progress = new WeakMap<UnitRecord, Progress>()
  /** When each unit last offered to leave. */
  readonly #offeredMs = new WeakMap<UnitRecord, number>()
  readonly #retirement: RetirementOffers
  readonly #mutex = new Mutex()
  #isWatching = false

  constructor(context: JobContext, ports: ReclaimerPorts) {
    this.#context = context
    this.#ports = ports
    this.#retirement = new RetirementOffers(context, (origin) => ports.controllerOf(origin))
  }

  /** Takes over the units that the previous daemon run had suspended. */
  recover(): void {
    for (const unit of this.#units) if (this.#ports.lending.marks.get(unit.id)) this.#progressOf(unit)
    this.watch()
  }

  /** Keeps reviewing the units for as long as the owner's terms could affect one. Call it when a unit starts. */
  watch(): void {
    if (this.#isWatching || !this.#hasWork) return
    this.#isWatching = true
    const { runtime, sleep, onError } = this.#context
    const watching = async (): Promise<void> => {
      do {
        await sleep(REVIEW_MS)
        await this.review().catch((error: unknown) => onError(runtime.self, error))
      } while (this.#hasWork)
      this.#isWatching = false
    }
    inBackground(this.#context, runtime.self, watching())
  }

  /** Suspends, resumes and evicts units as the current terms require. It does not wait for other nodes. */
  review(): Promise<void> {
    this.watch()
    return this.#mutex.run(async () => {
      const excess = this.#excess()
      const steps = this.#units.map((unit) => this.#review(unit, excess.has(unit)))
      await Promise.allSettled(steps)
      await Promise.all(steps)
    })
  }

  /** Returns whether the machine's owner has suspended this unit. */
  has(unit: UnitRecord): boolean {
    return this.#progress.has(unit)
  }

  /** Suspends or resumes a unit for its job's owner. During a pause, this takes effect when the pause ends. */
  setSuspended(unit: UnitRecord, isOn: boolean): Promise<void> {
    const { lending, launcher } = this.#ports
    return this.#mutex.run(async () => {
      if (this.has(unit)) lending.marks.set(unit.id, isOn ? 'suspend' : 'run')
      else await (isOn ? launcher.suspend(unit.id) : launcher.resume(unit.id))
    })
  }

  async #review(unit: UnitRecord, isExcess: boolean): Promise<void> {
    const { lending, launcher } = this.#ports
    const { nowMs, wallMs, self } = this.#context.runtime
    const pause = pauseFor(lending, unit.order.owner)
    const eviction = lending.isEvicted?.(unit.order.jobId) ? 'was told by its owner to evict the job' : undefined
    const retirement = this.#retirement.review(unit, lending.isRetiring === true)
    const overuse =
      eviction ??
      (isExcess ? 'now lends less than its jobs request' : lending.overuseOf(unit.id)) ??
      (retirement === 'must-leave' ? RETIRING : undefined)
    const cause = overuse ?? (pause && `is ${pause.reason}`)
    if (cause === undefined) {
      this.#offerIfStarved(unit)
      if (retirement === undefined) return this.#release(unit)
      if (this.has(unit)) await this.#release(unit)
    }
    if (unit.order.isResumable) unit.finalCopyDueMs = nowMs + FINAL_COPY_MS
    // A unit that is over a measured limit could keep growing during a grace period.
    const graceMsMax = lending.overuseOf(unit.id) === undefined ? (lending.graceMsMax ?? Infinity) : 0
    if (unit.status.stopping !== undefined) {
      unit.killByMs = Math.min(unit.killByMs ?? Infinity, nowMs + graceMsMax)
      return
    }
    if (cause === undefined) return
    const progress = this.#progressOf(unit)
    const reason = shorten(`${this.#context.nameOf(self)} ${cause}`)
    const isRunning = unit.status.phase === 'running'
    const isDue = wallMs >= (pause?.moveAtMs ?? Infinity)
    const mayStay = isRunning && pause?.isFlexible === true
    if (overuse !== undefined || (isDue && !mayStay) || (!isRunning && nowMs - progress.sinceMs >= PREPARE_MS_MAX))
      progress.leavingSinceMs ??= nowMs
    const tasksGraceMs = progress.isAgreed ? Math.min(remoteGraceMs(unit), graceMsMax) : 0
    const maySave = isRunning && unit.order.checkpoint && !launcher.isFrozen?.(unit.id)
    const vacateMs = maySave ? VACATE_MS.checkpoint : Math.max(VACATE_MS.plain, tasksGraceMs)
    // If the unit cannot be frozen, an expired lease would end it too, but at the cost of a retry.
    const isLeaseOver =
      unit.order.leaseMs !== undefined &&
      !unit.order.frozenMsMax &&
      launcher.uptimeMs + REVIEW_MS >= (unit.leasedUntilMs ?? Infinity)
    if (isLeaseOver || nowMs - (progress.leavingSinceMs ?? nowMs) >= vacateMs) {
      unit.isEvicted ||= isLeaseOver
      return this.#ports.end(unit, EVICTED + reason)
    }
    try {
      if (isRunning && !unit.isBeingPacked) await this.#suspend(unit, progress, tasksGraceMs > 0)
    } catch (thrown) {
      progress.leavingSinceMs ??= nowMs
      throw thrown
    } finally {
      if (progress.leavingSinceMs !== undefined) this.#askToMove(unit, progress, reason)
      else if (isDue) this.#offerToMove(unit, progress, reason)
    }
  }

  /** Keeps a unit suspended, except while it writes the checkpoint with which it leaves or its tasks are stopping. */
  async #suspend(unit: UnitRecord, progress: Progress, areTasksStopping: boolean): Promise<void> {
    const { lending, launcher } = this.#ports
    const { nowMs } = this.#context.runtime
    const isSuspended = lending.isSuspended(unit.id)
    if (!lending.marks.get(unit.id)) lending.marks.set(unit.id, isSuspended ? 'suspend' : 'run')
    unit.isPaused = !areTasksStopping && !(unit.isWritingState && progress.leavingSinceMs !== undefined)
    if (!unit.isPaused) return launcher.resume(unit.id)
    if (isSuspended && nowMs - progress.suspendedMs < SUSPEND_AGAIN_MS) return
    progress.suspendedMs = nowMs
    await launcher.suspend(unit.id)
  }

  #askToMove(unit: UnitRecord, progress: Progress, reason: string): void {
    const { nowMs } = this.#context.runtime
    if (nowMs - progress.askedMs < ASK_AGAIN_MS) return
    progress.askedMs = nowMs
    const asking = askToPreempt(this.#context, this.#ports.controllerOf(unit.order.controller), unit, reason)
    const noting = asking.then((reply) => {
      progress.isAgreed ||= reply.type === 'noted'
    })
    inBackground(this.#context, unit.id, noting.catch(unlessStopping))
  }

  /**
   * Offers to leave if the remaining wait exceeds the work that would be lost. A pause without an end is expected to
   * last as long again, as in the ski rental problem.
   */
  #offerToMove(unit: UnitRecord, progress: Progress, reason: string): void {
    const { runtime } = this.#context
    const { pause } = this.#ports.lending
    if (!pause) return
    const waitMs = pause.untilMs === undefined ? runtime.nowMs - progress.sinceMs : pause.untilMs - runtime.wallMs
    this.#offer(unit, { reason, waitMs, sinceMs: progress.sinceMs }, () => {
      progress.isAgreed = true
      progress.leavingSinceMs ??= runtime.nowMs
    })
  }

  /** Treats starvation like a pause without an end. The unit keeps running until its controller stops it. */
  #offerIfStarved(unit: UnitRecord): void {
    const { runtime, nameOf } = this.#context
    const waitMs = this.#ports.lending.starvedMsOf?.(unit.id)
    if (waitMs === undefined || unit.status.phase !== 'running' || unit.status.stopping !== undefined) return
    const reason = shorten(`${nameOf(runtime.self)} is too busy to give it CPU time`)
    this.#offer(unit, { reason, waitMs, sinceMs: runtime.nowMs - waitMs })
  }

  /** Sends the offer of a unit that has made no progress since `sinceMs`, if one is due. */
  #offer(
    unit: UnitRecord,
    { reason, waitMs, sinceMs }: { readonly reason: string; readonly waitMs: number; readonly sinceMs: number },
    onAgreed?: () => void,
  ): void {
    const { runtime } = this.#context
    if (runtime.nowMs - (this.#offeredMs.get(unit) ?? -Infinity) < OFFER_AGAIN_MS) return
    const workMs = Math.max(0, Math.floor(sinceMs - (unit.lastChange?.atMs ?? steadyMs(runtime, startOf(unit)))))
    const pause = { waitMs: Math.floor(waitMs), workMs, ...(!this.#ports.lending.pause && { isStarved: true }) }
    if (pause.waitMs <= (unit.order.checkpoint ? 0 : workMs)) return
    this.#offeredMs.set(unit, runtime.nowMs)
    const controller = this.#ports.controllerOf(unit.order.controller)
    const asking = askToPreempt(this.#context, controller, unit, reason, pause).then((reply) => {
      if (reply.type === 'noted') onAgreed?.()
    })
    inBackground(this.#context, unit.id, asking.catch(unlessStopping))
  }

  async #release(unit: UnitRecord): Promise<void> {
    const { lending, launcher } = this.#ports
    unit.killByMs = undefined
    unit.finalCopyDueMs = undefined
    if (!this.has(unit) || unit.isBeingPacked) return
    if (lending.marks.get(unit.id) === 'run') await launcher.resume(unit.id)
    lending.marks.delete(unit.id)
    this.#progress.delete(unit)
    this.#offeredMs.delete(unit)
    unit.isPaused = false
  }

  /** Returns the units that do not fit within the limits. Older units, which have more work to lose, stay. */
  #excess(): ReadonlySet<UnitRecord> {
    const { lending, resources } = this.#ports
    let { cores = Infinity, memoryBytes = Infinity } = lending.limits ?? {}
    const lentGpus = new Set(resources.inventory.devices.map(({ id }) => id))
    const confirmedMs = ({ unitEvents }: UnitRecord): number => unitEvents[0]?.atMs ?? 0
    const excess = new Set<UnitRecord>()
    for (const unit of this.#units.toSorted((one, other) => confirmedMs(one) - confirmedMs(other))) {
      const { order } = unit
      const hasLostGpu = lending.limits?.gpus !== undefined && order.devices?.some(({ id }) => !lentGpus.has(id))
      if (hasLostGpu || order.cores > cores || (order.memoryBytes ?? 0) > memoryBytes) excess.add(unit)
      else if (unit.status.stopping === undefined) {
        cores -= order.cores
        memoryBytes -= order.memoryBytes ?? 0
      }
    }
    return excess
  }

  #progressOf(unit: UnitRecord): Progress {
    const sinceMs = this.#context.runtime.nowMs
    const progress = this.#progress.get(unit) ?? { sinceMs, suspendedMs: -Infinity, askedMs: -Infinity }
    this.#progress.set(unit, progress)
    return progress
  }

  get #hasWork(): boolean {
    const { lending } = this.#ports
    const hasTerms = lending.limits !== undefined || lending.pause !== undefined || lending.isRetiring
    return this.#units.some((unit) => hasTerms || lending.isEvicted?.(unit.order.jobId) || this.has(unit))
  }

  /** The units that the terms apply to. An attached process is the owner's own program. */
  get #units(): UnitRecord[] {
    return this.#ports.resources.running.filter(({ order, isEnding }) => !order.attached && !isEnding)
  }
}

/**
 * Returns how long a unit must run for tasks that get their TERM from `srun` on another node. The controller stops such
 * a unit only after the job's command has ended (`model/held-units.ts`).
 */
function remoteGraceMs({ order }: UnitRecord): number {
  return order.tasks && order.index > 0 && !order.checkpoint ? (order.graceMs ?? 0) + VACATE_MS.plain : 0
}
