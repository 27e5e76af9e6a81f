import type { PeerId } from '../../../overlay/index.ts'
import { Backoff, LEASE_BACKOFF, LEASE_RENEWALS, Waker } from '../base/index.ts'
import { RENEWED_COUNT_MAX } from '../model/index.ts'
import { inBackground, isStopping, retryForever, type JobContext, type Launcher } from '../ports/index.ts'
import { discoverController, type ControllerLookup } from './controller-search.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * A unit runs only while its controller renews its lease (Gray and Cheriton, "Leases", 1989), so that a job whose node is away can begin anew
 * elsewhere and surely runs once.
 *
 * The node asks, for all its units of one home at once, and the controller grants. Each counts by its own steady clock: the node from before it
 * asked, the controller from when it granted (`JobRecord.leaseEndsMs`), which is never earlier, however long a message takes. A controller that others
 * may take over from asks its board first whether it still holds it: who takes over counts from then on, and every lease began before.
 * The unit's own shim ends it, so that a daemon that is dead or stands still changes nothing.
 *
 * Assumed is that steady clocks differ by less than `LEASE_DRIFT_SHARE`, and that the node's runs on while the machine sleeps. A virtual machine that
 * is stopped together with its clock breaks that: when it goes on, so do its units, until their lease is over or its daemon has asked.
 */
export class UnitLeases {
  readonly #context: JobContext
  readonly #launcher: Launcher
  readonly #actions: LeaseActions
  /** Homes whose leases are looked after. */
  readonly #origins = new Map<PeerId, Waker>()
  /** Of those, the ones whose leases are due and not yet renewed. */
  readonly #overdue = new Set<Waker>()

  constructor(context: JobContext, launcher: Launcher, actions: LeaseActions) {
    this.#context = context
    this.#launcher = launcher
    this.#actions = actions
  }

  /** Resolves when the unit may start, or was told to end. Its confirmation came with a first lease, which a restart forgets. */
  async ready(unit: UnitRecord): Promise<void> {
    const backoff = new Backoff(this.#context.runtime.rng, LEASE_BACKOFF)
    while (unit.status.stopping === undefined && this.#leftMs(unit) <= 0)
      if (!(await this.#renew([unit]))) await this.#context.sleep(backoff.next())
  }

  /** Renews a unit's lease until it ends. */
  keep({ order }: UnitRecord): void {
    const origin = order.controller
    if (order.leaseMs === undefined) return
    const waker = this.#origins.get(origin)
    if (waker) return waker.wake()
    const fresh = new Waker(this.#context.sleep)
    this.#origins.set(origin, fresh)
    inBackground(
      this.#context,
      origin,
      this.#keepAll(origin, fresh).finally(() => this.#origins.delete(origin)),
    )
  }

  /** The node of a controller is back, or another controls the jobs now: what is overdue is asked for at once. */
  wake(): void {
    for (const waker of this.#overdue) waker.wake()
  }

  async #keepAll(origin: PeerId, waker: Waker): Promise<void> {
    const backoff = new Backoff(this.#context.runtime.rng, LEASE_BACKOFF)
    for (;;) {
      const units = this.#actions.leasedOf(origin)
      this.#overdue.delete(waker)
      if (units.length === 0) return
      const dueInMs = Math.min(...units.map(renewalDueMs)) - this.#launcher.uptimeMs
      if (dueInMs > 0) {
        await waker.wait(dueInMs)
        continue
      }
      this.#overdue.add(waker)
      if (await this.#renew(units)) backoff.reset()
      else await waker.wait(backoff.next())
    }
  }

  /** Whether the controller answered; those that it does not want any more are ended. */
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
      for (const unit of units) if (!unwanted.has(unit.id)) this.#extend(unit, askedMs)
      await this.#giveUp(units.filter(({ id }) => unwanted.has(id)))
      return true
    } catch (thrown) {
      if (isStopping(thrown)) throw thrown
      await discoverController(this.#context, order, this.#actions)
      return false
    }
  }

  #extend(unit: UnitRecord, askedMs: number): void {
    unit.leasedUntilMs = askedMs + unit.order.leaseMs!
    inBackground(this.#context, unit.id, this.#launcher.lease(unit.id, unit.leasedUntilMs))
  }

  /** Where that cannot be written down their leases run out all the same. */
  async #giveUp(units: readonly UnitRecord[]): Promise<void> {
    for (const unit of units)
      await retryForever(this.#context, unit.id, () =>
        this.#actions.giveUp(unit, 'the controller no longer wants this unit'),
      )
  }

  #leftMs({ order, leasedUntilMs = -Infinity }: UnitRecord): number {
    return order.leaseMs === undefined ? Infinity : leasedUntilMs - this.#launcher.uptimeMs
  }
}

/** By `Launcher.uptimeMs`. */
function renewalDueMs({ order, leasedUntilMs = -Infinity }: UnitRecord): number {
  return leasedUntilMs - order.leaseMs! * (1 - 1 / LEASE_RENEWALS)
}

export interface LeaseActions extends ControllerLookup {
  /** Units of this home that are started, or about to be, and are to go on. */
  leasedOf(origin: PeerId): readonly UnitRecord[]
  /** Ends a unit that its controller does not want any more. */
  giveUp(unit: UnitRecord, reason: string): Promise<void>
}
