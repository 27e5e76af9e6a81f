import { Backoff } from '../../../overlay/index.ts'
import { CONFIRMED_ASK_MS, CONFIRMED_MS_MAX, REPEAT_BACKOFF, START_REPORT_DELAY_MS } from '../base/index.ts'
import { recordOf, CONTROLLER_TIMEOUT_REASON, type UsageRecord } from '../model/index.ts'
import { isStopping, retryForever, type JobContext, type LedgerStore } from '../ports/index.ts'
import { discoverController, type ControllerLookup } from './controller-search.ts'
import type { UnitRecord } from './unit-record.ts'
import { announceEviction, isWithheld } from './eviction.ts'

/** How long a start report waits if the process has exited already. It covers the round trip of a small backup. */
const ENDING_REPORT_DELAY_MS = 250

/**
 * Reports unit events until the controller acknowledges them, however long it is down. For a confirmed unit that has
 * not started, the report also asks whether it is still wanted, which cleans up after aborted placements.
 */
export class UnitReporter {
  readonly #context: JobContext
  readonly #actions: ReporterActions

  constructor(context: JobContext, actions: ReporterActions) {
    this.#context = context
    this.#actions = actions
  }

  /**
   * Reports until all events are acknowledged, then marks an ended unit as settled. A concurrent call for the same unit
   * returns at once.
   */
  async report(unit: UnitRecord): Promise<void> {
    if (unit.isReporting) return
    unit.isReporting = true
    const backoff = new Backoff(this.#context.runtime.rng, REPEAT_BACKOFF)
    const sinceMs = this.#context.runtime.nowMs
    try {
      while (!isFullyReported(unit)) {
        const isWaiting = unit.status.phase === 'confirmed'
        if (isWaiting) await unit.reporting.wait(CONFIRMED_ASK_MS)
        if (isWaiting && unit.status.phase !== 'confirmed') continue
        if (unit.status.phase === 'running') await this.#linger(unit)
        const isAnswered = await this.#send(unit)
        if (unit.status.phase === 'confirmed' && this.#context.runtime.nowMs - sinceMs > CONFIRMED_MS_MAX) {
          await this.#actions.giveUp(unit, CONTROLLER_TIMEOUT_REASON)
        } else if (isAnswered) {
          backoff.reset()
        } else if (!isWaiting) {
          await unit.reporting.wait(backoff.next())
        }
      }
    } finally {
      unit.isReporting = false
    }
    if (!unit.hasEnded) return
    // Keep a local copy, in case all job log replicas are lost.
    const record = this.#recordOf(unit)
    if (record) await retryForever(this.#context, unit.id, () => this.#actions.ledger.put([record]))
    // Retention starts with this event. Without it, the unit would stay until the next restart.
    await retryForever(this.#context, unit.id, () =>
      unit.append(({ isSettled }) => (isSettled ? undefined : { type: 'settled' })),
    )
    unit.usageRecord = undefined
  }

  /** Resends all events to learn whether the unit is still wanted. */
  async ask(unit: UnitRecord): Promise<void> {
    unit.reportedNumber = 0
    await this.#send(unit)
  }

  /** Waits briefly, so that a short unit's start and exit go into one report. */
  async #linger(unit: UnitRecord): Promise<void> {
    const { runtime } = this.#context
    const sinceMs = runtime.nowMs
    while (!unit.hasEnded) {
      const leftMs = sinceMs + (unit.isEnding ? ENDING_REPORT_DELAY_MS : START_REPORT_DELAY_MS) - runtime.nowMs
      if (leftMs <= 0) return
      await unit.reporting.wait(leftMs)
    }
  }

  /** Sends one report, and returns whether the controller replied. */
  async #send(unit: UnitRecord): Promise<boolean> {
    const events = unit.unitEvents.filter((event) => event.number > unit.reportedNumber)
    const { controller: origin } = unit.order
    try {
      const controller = this.#actions.controllerOf(origin)
      if (isWithheld(unit) && !(await announceEviction(this.#context, controller, unit))) return false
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
  /** Stops a unit that its controller no longer wants. */
  giveUp(unit: UnitRecord, reason: string): Promise<void>
}

/**
 * Returns whether there is nothing to send. A confirmed unit keeps polling, and a starting one has nothing to report
 * yet.
 */
function isFullyReported(unit: UnitRecord): boolean {
  const { phase } = unit.status
  const lastNumber = unit.unitEvents.at(-1)!.number
  return phase === 'starting' || (phase !== 'confirmed' && unit.reportedNumber >= lastNumber)
}
