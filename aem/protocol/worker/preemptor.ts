import type { PeerId } from '../../../overlay/index.ts'
import { PREEMPT_GAP_MS, PREEMPT_TTL_MS, QUEUE_LOOK_MS } from '../base/index.ts'
import type { JobRequest } from '../model/index.ts'
import { inBackground, unlessStopping, type JobContext } from '../ports/index.ts'
import type { Occupied, Preemptible } from '../scheduling/index.ts'
import type { PlannedPreemption } from './node-queue.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Frees resources for queued units by preempting units of lower priority (`scheduling/victims.ts`). A job waits at more
 * nodes than it needs, so its controller is first asked whether it wants this one (`placement/remote-queues.ts`). The
 * victims' controllers are then asked to stop them (`controller/unit-requests.ts`). The worker stops nothing itself, and
 * freed resources are allocated as usual, so a fault here cannot run a unit twice or allocate a core twice.
 *
 * All requests are soft state: they are repeated while needed, and otherwise expire.
 */
export class Preemptor {
  readonly #context: JobContext
  readonly #ports: PreemptorPorts
  /** When each unit's preemption was last requested, and whether the request failed. */
  readonly #asked = new WeakMap<UnitRecord, { readonly atMs: number; readonly isRefused: boolean }>()
  #isBusy = false
  #isDue = false

  constructor(context: JobContext, ports: PreemptorPorts) {
    this.#context = context
    this.#ports = ports
  }

  /** The lowest priority among preemptible units, or undefined if there are none. */
  get lowestPriority(): number | undefined {
    const staying = this.#preemptible().filter(({ isLeaving }) => !isLeaving)
    return staying.length === 0 ? undefined : Math.min(...staying.map(({ priority }) => priority))
  }

  /** Returns whether a unit is about to free its resources. */
  isLeaving(unit: UnitRecord): boolean {
    return unit.status.stopping !== undefined || this.#lastRequestFor(unit)?.isRefused === false
  }

  /** Schedules a preemption check. Call it whenever the queue or the running units change. */
  look(): void {
    this.#isDue = true
    if (this.#isBusy) return
    this.#isBusy = true
    const looking = async (): Promise<void> => {
      while (this.#isDue) {
        this.#isDue = false
        await this.#preemptForWaiting()
        await this.#context.sleep(PREEMPT_GAP_MS)
      }
    }
    const { self } = this.#context.runtime
    inBackground(
      this.#context,
      self,
      looking().finally(() => (this.#isBusy = false)),
    )
  }

  async #preemptForWaiting(): Promise<void> {
    for (const { controller, jobId, request, victims, onEvicting } of this.#ports.plan(this.#preemptible())) {
      if (!(await this.#isGranted(controller, { type: 'could-preempt', jobId }))) return
      const reason = `preempted for job ${jobId}, which has priority ${request.priority}`
      const units = victims.flatMap(({ unitId }) => this.#ports.unit(unitId) ?? [])
      if (units.some((unit) => !this.isLeaving(unit))) onEvicting()
      const areLeaving = await Promise.all(units.map((unit) => this.#preempt(unit, reason)))
      if (areLeaving.includes(false)) return this.look()
    }
  }

  /** Asks a unit's controller to preempt it, and returns whether the unit will stop. */
  async #preempt(unit: UnitRecord, reason: string): Promise<boolean> {
    const { nowMs } = this.#context.runtime
    const isJustAsked = nowMs - (this.#lastRequestFor(unit)?.atMs ?? -Infinity) < QUEUE_LOOK_MS
    if (unit.hasEnded || unit.status.stopping !== undefined || isJustAsked) return true
    this.#asked.set(unit, { atMs: nowMs, isRefused: false })
    const origin = unit.order.controller
    const request = { type: 'unit-preempt', unitId: unit.id, home: origin, reason } as const
    const isLeaving = await this.#isGranted(this.#ports.controllerOf(origin), request)
    if (!isLeaving) this.#asked.set(unit, { atMs: this.#context.runtime.nowMs, isRefused: true })
    return isLeaving
  }

  async #isGranted(controller: PeerId, request: JobRequest): Promise<boolean> {
    const reply = await this.#context.ask(controller, request).catch(unlessStopping)
    return reply?.type === 'noted'
  }

  /** Returns the preemptible units. Skips those whose controller recently refused, so that others are chosen. */
  #preemptible(): Preemptible[] {
    return this.#ports.present().flatMap((present) => {
      const unit = this.#ports.unit(present.unitId)
      if (!unit || !isRestartable(unit)) return []
      const isLeaving = this.isLeaving(unit)
      return isLeaving || !this.#lastRequestFor(unit)
        ? [{ ...present, priority: unit.order.priority ?? 0, isLeaving }]
        : []
    })
  }

  #lastRequestFor(unit: UnitRecord): { readonly atMs: number; readonly isRefused: boolean } | undefined {
    const request = this.#asked.get(unit)
    return request && this.#context.runtime.nowMs - request.atMs < PREEMPT_TTL_MS ? request : undefined
  }
}

export interface PreemptorPorts {
  /** Returns the units that have resources now, with their latest end times. */
  present(): readonly Occupied[]
  unit(unitId: string): UnitRecord | undefined
  plan(preemptible: readonly Preemptible[]): readonly PlannedPreemption[]
  controllerOf(origin: PeerId): PeerId
}

/**
 * Returns whether a unit may be preempted. Attached processes cannot restart, reservations are guaranteed, and a unit
 * that is publishing its outputs has finished its work.
 */
function isRestartable({ order, status, isEnding }: UnitRecord): boolean {
  const isOnStandby = status.phase === 'starting' && order.service?.standby === true
  return (status.phase === 'running' || isOnStandby) && !isEnding && !order.attached && order.reservation === undefined
}
