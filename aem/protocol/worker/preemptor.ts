import type { PeerId } from '../../../overlay/index.ts'
import { PREEMPT_GAP_MS, PREEMPT_TTL_MS, QUEUE_LOOK_MS } from '../base/index.ts'
import type { JobRequest } from '../model/index.ts'
import { inBackground, unlessStopping, type JobContext } from '../ports/index.ts'
import type { Occupied, Preemptible } from '../scheduling/index.ts'
import type { PlannedPreemption } from './node-queue.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Makes room for units that wait at a node, by having some of a lower priority stopped (`scheduling/victims.ts`). A job waits at several nodes and
 * needs only some of them, so its controller is asked first whether it wants the room here (`queue-places.ts`). Then the controllers of the victims are
 * asked to take them away (`preemption.ts`). The node stops nothing by itself, and the room is taken as any other: so nothing that goes wrong here can
 * run a unit twice or promise a core twice.
 *
 * All of it is said again while it is wanted, and forgotten when it is not said any more.
 */
export class Preemptor {
  readonly #context: JobContext
  readonly #ports: PreemptorPorts
  /** When the controller of a unit was last asked to take it away, and whether it would not. */
  readonly #asked = new WeakMap<UnitRecord, { readonly atMs: number; readonly isRefused: boolean }>()
  #isBusy = false
  #isDue = false

  constructor(context: JobContext, ports: PreemptorPorts) {
    this.#context = context
    this.#ports = ports
  }

  /** Units of a higher priority than this can have room made; undefined where nothing runs that could be stopped. */
  get lowestPriority(): number | undefined {
    const staying = this.#preemptible().filter(({ isLeaving }) => !isLeaving)
    return staying.length === 0 ? undefined : Math.min(...staying.map(({ priority }) => priority))
  }

  /** Whether its room is about to be free. */
  isLeaving(unit: UnitRecord): boolean {
    return unit.status.stopping !== undefined || this.#lastRequestFor(unit)?.isRefused === false
  }

  /** To be called whenever the queue has changed, or what runs. */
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
    for (const { controller, jobId, request, victims } of this.#ports.plan(this.#preemptible())) {
      if (!(await this.#isGranted(controller, { type: 'could-preempt', jobId }))) return
      const reason = `preempted for job ${jobId}, which has priority ${request.priority}`
      const units = victims.flatMap(({ unitId }) => this.#ports.unit(unitId) ?? [])
      const areLeaving = await Promise.all(units.map((unit) => this.#preempt(unit, reason)))
      if (areLeaving.includes(false)) return this.look()
    }
  }

  /** Whether it leaves. */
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

  /** One whose controller would not take it away is left out for a while, so that others make the room. */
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
  /** Whoever has room now. */
  present(): readonly Occupied[]
  unit(unitId: string): UnitRecord | undefined
  plan(preemptible: readonly Preemptible[]): readonly PlannedPreemption[]
  controllerOf(origin: PeerId): PeerId
}

/** A process that was attached cannot, the room of a reservation is promised, and what only publishes its outputs has done its work. */
function isRestartable({ order, status, isEnding }: UnitRecord): boolean {
  return status.phase === 'running' && !isEnding && !order.attached && order.reservation === undefined
}
