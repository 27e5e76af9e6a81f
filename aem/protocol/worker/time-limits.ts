import { Backoff, Mutex } from '../../../overlay/index.ts'
import { amendmentFor, signedNameOf } from '../actions/index.ts'
import { REPEAT_BACKOFF } from '../base/index.ts'
import { UNSETTLED_UPDATE, withTimeLimit } from '../jobspec/index.ts'
import type { JobReply } from '../model/index.ts'
import { authorizeOrder } from '../policy/index.ts'
import { inBackground, unlessStopping, type JobContext, type WorkerPorts } from '../ports/index.ts'
import { discoverController, type ControllerLookup } from './controller-search.ts'
import type { NodeResources } from './node-resources.ts'
import { refused, type RequestOf } from './replies.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * The worker's side of the two-phase commit that changes a placed job's time limit (`controller/job-updater.ts`).
 *
 * A tentative limit is in the unit's log. Until the outcome is known, the calendar and the shim use the longer of the two
 * limits, so either outcome can be honoured. The worker always fetches the outcome itself, because a commit or abort that
 * arrived late could be mistaken for that of a later update.
 */
export class TimeLimits {
  readonly #context: JobContext
  readonly #ports: WorkerPorts
  readonly #resources: NodeResources
  readonly #lookup: ControllerLookup
  readonly #mutex = new Mutex()
  readonly #polled = new Set<UnitRecord>()

  constructor(context: JobContext, ports: WorkerPorts, resources: NodeResources, lookup: ControllerLookup) {
    this.#context = context
    this.#ports = ports
    this.#resources = resources
    this.#lookup = lookup
  }

  /** Accepts a new limit tentatively, or says why it does not fit. */
  async prepare(unit: UnitRecord, { update }: RequestOf<'prepare-limit'>): Promise<JobReply> {
    const { check, launcher } = this.#ports
    const { timeMs } = amendmentFor(check(update, signedNameOf('update'), { fresh: false }), unit.order).changes
    if (timeMs === undefined || unit.order.reserved) return refused('the update has no time limit for this unit')
    if (!launcher.setTimeLimit) return refused('the unit runs in a batch system, which enforces its time limit')
    await authorizeOrder(withTimeLimit(unit.order, timeMs), this.#context.runtime.self, this.#ports)
    const reason = await this.#mutex.run(() => this.#prepare(unit, timeMs))
    return reason === undefined ? { type: 'noted' } : refused(reason)
  }

  /** Asks the controller for the outcome of a tentative limit, and applies it. */
  async settle(unit: UnitRecord): Promise<JobReply> {
    const { retimed } = unit.status
    if (retimed?.tentativeMs !== undefined && !unit.hasEnded) {
      const { controller: home } = unit.order
      const reply = await this.#context.ask(this.#lookup.controllerOf(home), {
        type: 'unit-limit',
        unitId: unit.id,
        home,
      })
      if (reply.type === 'refused') return reply
      const timeMs = reply.type === 'limit' && reply.timeMs === retimed.tentativeMs ? reply.timeMs : retimed.timeMs
      // The reply says nothing about a limit that was prepared after the question.
      await this.#mutex.run(() =>
        unit.append((status) =>
          status.retimed === retimed && !unit.hasEnded ? { type: 'retimed', timeMs } : undefined,
        ),
      )
    }
    if (retimed) this.#ports.launcher.setTimeLimit?.(unit.order)
    return { type: 'noted' }
  }

  /** Applies a changed limit to a process that has just started or been recovered. */
  resume(unit: UnitRecord): void {
    if (!unit.status.retimed) return
    inBackground(this.#context, unit.id, this.#poll(unit))
    this.#ports.launcher.setTimeLimit?.(unit.order)
  }

  async #prepare(unit: UnitRecord, tentativeMs: number): Promise<string | undefined> {
    const { order, retimed, exit } = unit.status
    if (unit.hasEnded) return exit?.kind === 'timeout' ? 'the unit has already reached its time limit' : undefined
    if ((retimed?.tentativeMs ?? tentativeMs) !== tentativeMs) return UNSETTLED_UPDATE
    const timeMs = retimed?.timeMs ?? order.limits.timeMs ?? 0
    if ((tentativeMs || Infinity) > (order.limits.timeMs ?? Infinity)) {
      const refusal = this.#resources.exclusively(() => {
        const blocker = this.#resources.extensionBlocker(unit, tentativeMs || Infinity)
        if (blocker === undefined) unit.extendingMs = tentativeMs
        return blocker
      })
      if (refusal !== undefined) {
        unit.extendingMs = undefined
        return refusal
      }
    }
    try {
      await unit.append(() => (unit.hasEnded ? undefined : { type: 'retimed', timeMs, tentativeMs }))
    } finally {
      unit.extendingMs = undefined
    }
    if (unit.hasEnded) return this.#prepare(unit, tentativeMs)
    inBackground(this.#context, unit.id, this.#poll(unit))
    return this.#ports.launcher.setTimeLimit?.(unit.order)
  }

  /** Keeps asking for the outcome, because a controller that fails before it logs an update leaves no trace of it. */
  async #poll(unit: UnitRecord): Promise<void> {
    if (this.#polled.has(unit)) return
    this.#polled.add(unit)
    const backoff = new Backoff(this.#context.runtime.rng, REPEAT_BACKOFF)
    while (unit.status.retimed?.tentativeMs !== undefined && !unit.hasEnded) {
      await this.#context.sleep(backoff.next())
      const reply = await this.settle(unit).catch(unlessStopping)
      if (!reply) await discoverController(this.#context, unit.order, this.#lookup)
    }
    this.#polled.delete(unit)
  }
}
