// A unit that is cut off keeps running for as long as its controller would wait for it anyway (`patience.ts`), so its
// lease grows with its work. These rules choose the length, and the bound in the log (`log/extended-leases.ts`).
import { LEASE_RENEWALS } from '../base/index.ts'
import type { ControlledJob } from '../log/index.ts'
import { isUnitWanted, type JobEventPayload, type JobView, type UnitView } from '../model/index.ts'
import { mayKeepWork, workMsOf } from './patience.ts'

/** How far the bound is raised above the lease. A larger factor logs less, but makes a new controller wait longer. */
const BOUND_FACTOR = 2
/**
 * How much of a silent unit's bound must have passed before the rest is logged. A failover loses up to one step, and
 * without these events, repeated failovers would wait for ever.
 */
const STEP = { share: 1 / 6, msMin: 60_000, msMax: 3_600_000 } as const

/** Returns the lease that a unit should get at this Unix time, or 0 if its order's will do. */
export function wantedLeaseMs(view: JobView, unit: UnitView | undefined, wallMs: number): number {
  if (unit?.leaseMs === undefined || !isUnitWanted(view, unit) || !mayKeepWork(view)) return 0
  const workMs = Math.min(workMsOf(view, wallMs), view.terms?.frozenMsMax ?? 0)
  // Short jobs log nothing.
  return workMs < unit.leaseMs / 2 ? 0 : unit.leaseMs + workMs
}

/** Returns the event that raises the bounds which the next renewals would exceed, if there are any. */
export function raisedBound(job: ControlledJob, wallMs: number): JobEventPayload | undefined {
  const { view, extended } = job
  const needs = view.units.flatMap((unit) => {
    const wantedMs = wantedLeaseMs(view, unit, wallMs)
    const isSilent = view.silences?.some((silence) => silence.unit === unit.index)
    if (wantedMs === 0 || isSilent) return []
    const nextMs = wantedMs + unit.leaseMs! / LEASE_RENEWALS
    return nextMs > (extended?.boundMs(unit.unitId) ?? 0) ? [{ index: unit.index, nextMs }] : []
  })
  if (needs.length === 0) return undefined
  const leaseMs = Math.ceil(BOUND_FACTOR * Math.max(...needs.map(({ nextMs }) => nextMs)))
  return { type: 'leased', units: needs.map(({ index }) => index), leaseMs }
}

/** Returns the event that records how much of a silent unit's lease is left, if that is a step less than its bound. */
export function loweredBound(
  { view, extended }: ControlledJob,
  index: number,
  nowMs: number,
): JobEventPayload | undefined {
  const { unitId, leaseMs, leaseMsMax } = view.units[index] ?? {}
  if (!extended || leaseMs === undefined || leaseMsMax === undefined) return undefined
  const leftMs = Math.max(leaseMs, extended.leftMs(unitId, nowMs))
  const stepMs = Math.min(Math.max(STEP.share * leaseMsMax, STEP.msMin), STEP.msMax)
  return leaseMsMax - leftMs >= stepMs ? { type: 'leased', units: [index], leaseMs: leftMs } : undefined
}
