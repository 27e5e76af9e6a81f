import type { PeerId } from '../../../overlay/index.ts'
import { shorten } from '../base/index.ts'
import { BETTER_OFF_WAITING } from '../model/index.ts'
import { inBackground, unlessStopping, type JobContext } from '../ports/index.ts'
import { askToPreempt } from './eviction.ts'
import type { UnitRecord } from './unit-record.ts'

export const RETIRING = 'is being taken out of the grid by its owner'

const OFFER_AGAIN_MS = 3_000
/** How long a controller may stay silent before a unit that it would restart anyway must leave. */
const SILENCE_MS_MAX = 10_000
/** A pause that any job would rather restart than wait out. Its controller declines only if it must cancel the job. */
const ENDLESS_PAUSE = { waitMs: 365 * 86_400_000, workMs: 0 }

interface Offer {
  askedMs: number
  /** When the controller last answered, or else when the offers began. */
  heardMs: number
  verdict?: 'may-stay' | 'must-leave'
}

/**
 * Moves units off a machine whose owner runs `roost leave`. Only a controller knows whether a job may start again, so
 * each unit keeps running and offers to leave. One whose controller declines finishes here.
 */
export class RetirementOffers {
  readonly #context: JobContext
  readonly #controllerOf: (origin: PeerId) => PeerId
  readonly #offers = new WeakMap<UnitRecord, Offer>()

  constructor(context: JobContext, controllerOf: (origin: PeerId) => PeerId) {
    this.#context = context
    this.#controllerOf = controllerOf
  }

  /** Sends a unit's offer if one is due, and returns whether it must leave even without its controller's consent. */
  review(unit: UnitRecord, isRetiring: boolean): Offer['verdict'] {
    if (!isRetiring) return void this.#offers.delete(unit)
    const { nowMs } = this.#context.runtime
    const offer = this.#offers.get(unit) ?? { askedMs: -Infinity, heardMs: nowMs }
    this.#offers.set(unit, offer)
    // Without a lease, a job may have no retry left. An interactive one cannot get its input again.
    const isReplaceable = unit.order.leaseMs !== undefined && !unit.order.console
    if (isReplaceable && nowMs - offer.heardMs >= SILENCE_MS_MAX) offer.verdict ??= 'must-leave'
    if (offer.verdict === 'must-leave') return offer.verdict
    if (unit.status.stopping === undefined && nowMs - offer.askedMs >= OFFER_AGAIN_MS) {
      offer.askedMs = nowMs
      inBackground(this.#context, unit.id, this.#send(unit, offer).catch(unlessStopping))
    }
    return 'may-stay'
  }

  async #send(unit: UnitRecord, offer: Offer): Promise<void> {
    const { runtime, nameOf } = this.#context
    const reason = shorten(`${nameOf(runtime.self)} ${RETIRING}`)
    const controller = this.#controllerOf(unit.order.controller)
    const reply = await askToPreempt(this.#context, controller, unit, reason, ENDLESS_PAUSE)
    offer.heardMs = runtime.nowMs
    // A controller has no record of the elements in a leased range, which can always run again.
    if (reply.type === 'refused') offer.verdict = reply.reason === BETTER_OFF_WAITING ? 'may-stay' : 'must-leave'
  }
}
