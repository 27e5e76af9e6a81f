import { Backoff, CONFIRMED_ASK_MS, CONFIRMED_MS_MAX, REPEAT_BACKOFF, START_REPORT_DELAY_MS } from '../base/index.ts'
import { recordOf, CONTROLLER_TIMEOUT_REASON, type UsageRecord } from '../model/index.ts'
import { isStopping, retryForever, type JobContext, type LedgerStore } from '../ports/index.ts'
import { discoverController, type ControllerLookup } from './controller-search.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Tells a unit's controller what became of it, again and again until it is taken: the controller may be away for a day. While a unit is
 * only confirmed, the same message asks whether it is still wanted, so that a placing that was given up leaves nothing behind.
 */
export class UnitReporter {
  readonly #context: JobContext
  readonly #actions: ReporterActions

  constructor(context: JobContext, actions: ReporterActions) {
    this.#context = context
    this.#actions = actions
  }

  /** Until all that is known has been taken, and written down once the unit is over. One at a time for a unit; a second one leaves at once. */
  async report(unit: UnitRecord): Promise<void> {
    if (unit.isReporting) return
    unit.isReporting = true
    const backoff = new Backoff(this.#context.runtime.rng, REPEAT_BACKOFF)
    let answeredMs = this.#context.runtime.nowMs
    try {
      while (!isFullyReported(unit)) {
        const isWaiting = unit.status.phase === 'confirmed'
        if (isWaiting) await unit.reporting.wait(CONFIRMED_ASK_MS)
        if (isWaiting && unit.status.phase !== 'confirmed') continue
        if (unit.status.phase === 'running') await this.#linger(unit)
        if (await this.#send(unit)) {
          answeredMs = this.#context.runtime.nowMs
          backoff.reset()
        } else if (isWaiting && this.#context.runtime.nowMs - answeredMs > CONFIRMED_MS_MAX) {
          await this.#actions.giveUp(unit, CONTROLLER_TIMEOUT_REASON)
        } else if (!isWaiting) {
          await unit.reporting.wait(backoff.next())
        }
      }
    } finally {
      unit.isReporting = false
    }
    if (!unit.hasEnded) return
    // Here too, since those who may control the job may all be gone one day.
    const record = this.#recordOf(unit)
    if (record) await retryForever(this.#context, unit.id, () => this.#actions.ledger.put([record]))
    // Its time to be kept counts from here: without this it would stay until the daemon starts anew.
    await retryForever(this.#context, unit.id, () =>
      unit.append(({ isSettled }) => (isSettled ? undefined : { type: 'settled' })),
    )
    unit.usageRecord = undefined
  }

  /** Tells all of it once more, to hear whether it is still wanted. */
  async ask(unit: UnitRecord): Promise<void> {
    unit.reportedNumber = 0
    await this.#send(unit)
  }

  /** A moment, or until it has ended. */
  async #linger(unit: UnitRecord): Promise<void> {
    const { runtime } = this.#context
    const untilMs = runtime.nowMs + START_REPORT_DELAY_MS
    while (!unit.hasEnded && runtime.nowMs < untilMs) await unit.reporting.wait(untilMs - runtime.nowMs)
  }

  /** Whether the controller answered. */
  async #send(unit: UnitRecord): Promise<boolean> {
    const events = unit.unitEvents.filter((event) => event.number > unit.reportedNumber)
    const { controller: origin } = unit.order
    try {
      const controller = this.#actions.controllerOf(origin)
      const record = this.#recordOf(unit)
      const report = { type: 'unit-report', unitId: unit.id, home: origin, events, ...(record && { record }) } as const
      const reply = await this.#context.ask(controller, report)
      unit.reportedNumber = events.at(-1)?.number ?? unit.reportedNumber
      if (reply.type === 'given-up') await this.#actions.giveUp(unit, reply.reason)
      return true
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      await discoverController(this.#context, unit.order, this.#actions)
      return false
    }
  }

  #recordOf(unit: UnitRecord): UsageRecord | undefined {
    const { self, crypto } = this.#context.runtime
    return (unit.usageRecord ??= recordOf(unit.order, unit.unitEvents, { self, crypto }))
  }
}

export interface ReporterActions extends ControllerLookup {
  readonly ledger: LedgerStore
  /** Ends a unit that its controller does not want any more. */
  giveUp(unit: UnitRecord, reason: string): Promise<void>
}

/** A confirmed unit has always something to ask, one that is being started nothing to tell yet. */
function isFullyReported(unit: UnitRecord): boolean {
  const { phase, lastNumber } = unit.status
  return phase === 'starting' || (phase !== 'confirmed' && unit.reportedNumber >= lastNumber)
}
