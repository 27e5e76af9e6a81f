import { Backoff } from '../../../overlay/index.ts'
import { LEASE_BACKOFF, LEASE_RENEWALS, Waker } from '../base/index.ts'
import { RENEWED_COUNT_MAX, type UnitOrder } from '../model/index.ts'
import { inBackground, isStopping, retryForever, type JobContext, type Launcher } from '../ports/index.ts'
import { discoverController, type ControllerLookup } from './controller-search.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * Renews the leases of units (Gray and Cheriton, "Leases", 1989). A unit runs only while its lease is valid, so a job
 * on an unreachable node can be retried elsewhere without running twice at once.
 *
 * The worker renews all units of one origin in one request. It counts the lease from before it sent the request. The
 * controller counts from when it granted it (`ControlledJob.leaseEndsMs`), which is never earlier. A replicated
 * controller first confirms its leadership, so every lease starts before a successor begins to count. The unit's shim
 * enforces the lease, even if the daemon is dead or stalled. It freezes the unit, and renewals continue: the first
 * reply either thaws the unit or has it killed.
 *
 * This assumes that monotonic clocks drift by less than `LEASE_DRIFT_SHARE`, and that the worker's clock advances
 * during sleep. Pausing a virtual machine together with its clock breaks this: after it resumes, its units run until
 * the lease expires or the daemon tries to renew it.
 */
export class UnitLeases {
  readonly #context: JobContext
  readonly #launcher: Launcher
  readonly #actions: LeaseActions
  /** The waker of each renewal loop, by `leaseBatchOf`. */
  readonly #batches = new Map<string, Waker>()
  /** The loops whose renewal is due and has not succeeded yet. */
  readonly #overdue = new Set<Waker>()
  /** When each loop wakes by itself, so that a stream of short units need not wake it. */
  readonly #dueMs = new WeakMap<Waker, number>()

  constructor(context: JobContext, launcher: Launcher, actions: LeaseActions) {
    this.#context = context
    this.#launcher = launcher
    this.#actions = actions
  }

  /**
   * Waits until the unit has a valid lease or is told to stop. Confirmation grants a first lease, which a restart
   * loses.
   */
  async ready(unit: UnitRecord): Promise<void> {
    const backoff = new Backoff(this.#context.runtime.rng, LEASE_BACKOFF)
    while (unit.status.stopping === undefined && this.#leftMs(unit) <= 0)
      if (!(await this.#renew([unit]))) await this.#context.sleep(backoff.next())
  }

  /** Keeps renewing a unit's lease until the unit ends. */
  keep(unit: UnitRecord): void {
    const { order } = unit
    const batch = leaseBatchOf(order)
    if (order.leaseMs === undefined) return
    const waker = this.#batches.get(batch)
    if (waker)
      return unit.isBatched && renewalDueMs(unit) >= (this.#dueMs.get(waker) ?? Infinity) ? undefined : waker.wake()
    const fresh = new Waker(this.#context.sleep)
    this.#batches.set(batch, fresh)
    inBackground(
      this.#context,
      batch,
      this.#keepAll(batch, fresh).finally(() => this.#batches.delete(batch)),
    )
  }

  /** Retries overdue renewals at once, after a controller has returned or failed over. */
  wake(): void {
    for (const waker of this.#overdue) waker.wake()
  }

  async #keepAll(batch: string, waker: Waker): Promise<void> {
    const backoff = new Backoff(this.#context.runtime.rng, LEASE_BACKOFF)
    for (;;) {
      const units = this.#actions.leasedOf(batch)
      this.#overdue.delete(waker)
      if (units.length === 0) return
      const dueMs = Math.min(...units.map(renewalDueMs))
      this.#dueMs.set(waker, dueMs)
      const dueInMs = dueMs - this.#launcher.uptimeMs
      if (dueInMs > 0) {
        await waker.wait(dueInMs)
        continue
      }
      this.#overdue.add(waker)
      if (await this.#renew(units)) backoff.reset()
      else await waker.wait(backoff.next())
    }
  }

  /** Renews leases and stops unwanted units. Returns whether the controller replied. */
  async #renew(all: readonly UnitRecord[]): Promise<boolean> {
    const units = all.toSorted((one, other) => this.#leftMs(one) - this.#leftMs(other)).slice(0, RENEWED_COUNT_MAX)
    const { order } = units[0]!
    const { controller: origin } = order
    const askedMs = this.#launcher.uptimeMs
    try {
      const ids = units.map(({ id }) => id)
      const reply = await this.#context.ask(this.#actions.controllerOf(origin), {
        type: 'renew',
        home: origin,
        units: ids,
      })
      if (reply.type !== 'renewed') return false
      const unwanted = new Set(reply.unwanted)
      const extended = new Map(reply.extended?.map(({ unitId, leaseMs }) => [unitId, leaseMs]))
      for (const unit of units) if (!unwanted.has(unit.id)) this.#extend(unit, askedMs, extended.get(unit.id))
      await this.#giveUp(units.filter(({ id }) => unwanted.has(id)))
      return true
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      await discoverController(this.#context, order, this.#actions)
      return false
    }
  }

  #extend(unit: UnitRecord, askedMs: number, leaseMs = unit.order.leaseMs!): void {
    unit.leasedUntilMs = askedMs + leaseMs
    unit.extensionMs = leaseMs - unit.order.leaseMs!
    const { deadlineMs } = unit
    if (deadlineMs !== undefined) inBackground(this.#context, unit.id, this.#launcher.lease(unit.id, deadlineMs))
  }

  /** Stops unwanted units. If that cannot be logged, their leases still expire. */
  async #giveUp(units: readonly UnitRecord[]): Promise<void> {
    for (const unit of units) unit.isEvicted = true
    for (const unit of units)
      await retryForever(this.#context, unit.id, () =>
        this.#actions.giveUp(unit, 'the controller no longer wants this unit'),
      )
  }

  #leftMs({ order, leasedUntilMs = -Infinity }: UnitRecord): number {
    return order.leaseMs === undefined ? Infinity : leasedUntilMs - this.#launcher.uptimeMs
  }
}

/** Names the units that share a renewal request. An interim job may have another controller than its origin's other jobs. */
export function leaseBatchOf({ controller: origin, unitId, isInterim }: UnitOrder): string {
  return isInterim ? unitId : origin
}

/** Returns when the next renewal is due, by `Launcher.uptimeMs`. An extended lease is renewed as often as any other. */
function renewalDueMs({ order, leasedUntilMs = -Infinity, extensionMs }: UnitRecord): number {
  return leasedUntilMs - extensionMs - order.leaseMs! * (1 - 1 / LEASE_RENEWALS)
}

export interface LeaseActions extends ControllerLookup {
  /** Returns a batch's starting and running units that need their leases renewed. */
  leasedOf(batch: string): readonly UnitRecord[]
  /** Stops a unit that its controller no longer wants. */
  giveUp(unit: UnitRecord, reason: string): Promise<void>
}
