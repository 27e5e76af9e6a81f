import { LEASE_DRIFT_SHARE, LEASE_STOP_MS, type UnitId } from '../base/index.ts'
import type { JobEvent, JobView } from '../model/index.ts'

type Leased = JobEvent & { readonly type: 'leased' }

interface Lease {
  /** The longest lease that may be granted. It never exceeds the bound that a successor could find in the log. */
  boundMs: number
  /** When the unit will certainly have stopped, on this controller's clock. */
  endsMs: number
  /** Whether a successor could find in the log that the lease is not renewed. */
  isClosed: boolean
}

/** Returns how long a controller waits until a lease of this length has certainly stopped its unit. */
export function expiryMsOf(leaseMs: number): number {
  return leaseMs * (1 + LEASE_DRIFT_SHARE) + LEASE_STOP_MS
}

/** Returns the length of a lease that will have stopped its unit after this wait. */
export function lengthMsOf(expiryMs: number): number {
  return Math.max(0, Math.ceil((expiryMs - LEASE_STOP_MS) / (1 + LEASE_DRIFT_SHARE)))
}

/**
 * A controller's record of what the log says about the leases of one job.
 *
 * Renewals are not logged, so a successor cannot know what was granted. The log therefore holds a bound for each unit,
 * which is raised before a longer lease is granted, and a successor waits that long. A lease is never shortened, because
 * the worker may miss the reply.
 *
 * The lease of a silent unit is closed in the log, and must be reopened there before it is renewed. A successor then counts
 * from when its own replica learned that, so that a takeover does not prolong the wait.
 */
export class ExtendedLeases {
  readonly #leases = new Map<UnitId | undefined, Lease>()

  /** Assumes that each unit got the longest lease that the log allows at the time that `grantedMs` returns for it. */
  constructor({ units }: JobView, grantedMs: (index: number) => number) {
    for (const { index, unitId, leaseMsMax: boundMs, isLeaseClosed: isClosed = false } of units)
      if (boundMs !== undefined)
        this.#leases.set(unitId, { boundMs, isClosed, endsMs: grantedMs(index) + expiryMsOf(boundMs) })
  }

  /** Obeys a stricter rule before it is written, because a write that seems to fail may count later. */
  noteWriting({ units, leaseMs, isClosed = false }: Leased, view: JobView): void {
    for (const index of units) {
      const unitId = view.units[index]?.unitId
      this.#leases.set(unitId, {
        boundMs: Math.min(this.boundMs(unitId), leaseMs),
        endsMs: this.endsMs(unitId),
        isClosed: isClosed || this.isClosed(unitId),
      })
    }
  }

  noteLogged({ units, leaseMs, isClosed = false }: Leased, view: JobView): void {
    for (const index of units) {
      const unitId = view.units[index]?.unitId
      this.#leases.set(unitId, { boundMs: leaseMs, endsMs: this.endsMs(unitId), isClosed })
    }
  }

  /** Grants as much of `wantedMs` as the bound allows, and no less than the unit may have left. Returns the length. */
  grant(unitId: UnitId, wantedMs: number, nowMs: number): number {
    const lease = this.#leases.get(unitId)
    if (!lease) return 0
    const leaseMs = Math.floor(Math.min(lease.boundMs, Math.max(wantedMs, lengthMsOf(lease.endsMs - nowMs))))
    lease.endsMs = Math.max(lease.endsMs, nowMs + expiryMsOf(leaseMs))
    return leaseMs
  }

  boundMs(unitId: UnitId | undefined): number {
    return this.#leases.get(unitId)?.boundMs ?? 0
  }

  endsMs(unitId: UnitId | undefined): number {
    return this.#leases.get(unitId)?.endsMs ?? -Infinity
  }

  isClosed(unitId: UnitId | undefined): boolean {
    return this.#leases.get(unitId)?.isClosed === true
  }
}
