import { LEASE_DRIFT_SHARE, LEASE_STOP_MS, type UnitId } from '../base/index.ts'
import type { JobEvent, JobView } from '../model/index.ts'

type Leased = JobEvent & { readonly type: 'leased' }

interface Lease {
  /** The longest lease that may be granted. It never exceeds the bound that a successor could find in the log. */
  boundMs: number
  /** When the unit will certainly have stopped, on this controller's clock. */
  endsMs: number
}

/** Returns how long a controller waits until a lease of this length has certainly stopped its unit. */
export function expiryMsOf(leaseMs: number): number {
  return leaseMs * (1 + LEASE_DRIFT_SHARE) + LEASE_STOP_MS
}

/**
 * A controller's record of the leases of one job that last longer than their orders say.
 *
 * Renewals are not logged, so a successor cannot know what was granted. The log therefore holds a bound for each unit,
 * which is raised before a longer lease is granted, and a successor waits that long. A lease is never shortened, because
 * the worker may miss the reply.
 */
export class ExtendedLeases {
  readonly #leases = new Map<UnitId | undefined, Lease>()

  /** Assumes that a predecessor has just granted the longest leases that it could. */
  constructor({ units }: JobView, nowMs: number) {
    for (const { unitId, leaseMsMax: boundMs } of units)
      if (boundMs !== undefined) this.#leases.set(unitId, { boundMs, endsMs: nowMs + expiryMsOf(boundMs) })
  }

  /** Obeys a lower bound before it is written, because a write that seems to fail may count later. */
  noteWriting({ units, leaseMs }: Leased, view: JobView): void {
    for (const index of units) {
      const lease = this.#leases.get(view.units[index]?.unitId)
      if (lease) lease.boundMs = Math.min(lease.boundMs, leaseMs)
    }
  }

  noteLogged({ units, leaseMs }: Leased, view: JobView): void {
    for (const index of units) {
      const unitId = view.units[index]?.unitId
      this.#leases.set(unitId, { boundMs: leaseMs, endsMs: this.endsMs(unitId) })
    }
  }

  /** Grants as much of `wantedMs` as the bound allows, and no less than the unit may have left. Returns the length. */
  grant(unitId: UnitId, wantedMs: number, nowMs: number): number {
    const lease = this.#leases.get(unitId)
    if (!lease) return 0
    const leaseMs = Math.floor(Math.min(lease.boundMs, Math.max(wantedMs, this.leftMs(unitId, nowMs))))
    lease.endsMs = Math.max(lease.endsMs, nowMs + expiryMsOf(leaseMs))
    return leaseMs
  }

  boundMs(unitId: UnitId | undefined): number {
    return this.#leases.get(unitId)?.boundMs ?? 0
  }

  endsMs(unitId: UnitId | undefined): number {
    return this.#leases.get(unitId)?.endsMs ?? -Infinity
  }

  /** Returns the length of a lease that would end at the same time if it were granted now. */
  leftMs(unitId: UnitId | undefined, nowMs: number): number {
    return Math.max(0, Math.ceil((this.endsMs(unitId) - nowMs - LEASE_STOP_MS) / (1 + LEASE_DRIFT_SHARE)))
  }
}
