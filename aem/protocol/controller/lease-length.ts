// A unit that is cut off keeps running for as long as its controller would wait for it anyway (`patience.ts`), so its
// lease grows with its work. These rules choose the length, and the bound in the log (`log/extended-leases.ts`).
import { LEASE_MS_MIN, LEASE_RENEWALS } from '../base/index.ts'
import { lengthMsOf, type ControlledJob } from '../log/index.ts'
import { isFinal, isUnitOver, isUnitWanted, type JobEventPayload, type JobView, type UnitView } from '../model/index.ts'
import { mayKeepWork, workMsOf } from './patience.ts'

/**
 * How far the bound is raised above the lease. A larger factor logs less, but makes the wait longer if a unit's node was also
 * its controller.
 */
const BOUND_FACTOR = 1.25
/**
 * How much of a closed lease must have passed before the rest is logged. A controller that restarts loses up to one step, and
 * without these events, repeated restarts would wait for ever.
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
    if (wantedMs === 0 || isSilent || unit.isLeaseClosed) return []
    const nextMs = wantedMs + unit.leaseMs! / LEASE_RENEWALS
    const boundMs = Math.max(nextMs, BOUND_FACTOR * wantedMs, unit.leaseMsMax ?? 0)
    return nextMs > (extended?.boundMs(unit.unitId) ?? 0) ? [{ index: unit.index, boundMs }] : []
  })
  if (needs.length === 0) return undefined
  const leaseMs = Math.ceil(Math.max(...needs.map(({ boundMs }) => boundMs)))
  return { type: 'leased', units: needs.map(({ index }) => index), leaseMs }
}

/** Returns the event that closes a silent unit's lease, or that records what is left of it a step later. */
export function closedLease(
  job: ControlledJob,
  { index, unitId }: UnitView,
  nowMs: number,
): JobEventPayload | undefined {
  const unit = job.view.units[index]
  if (!unit || unit.unitId !== unitId || isUnitOver(unit) || isFinal(job.view.state)) return undefined
  const { isLeaseClosed, leaseMsMax = 0 } = unit
  const leftMs = Math.max(LEASE_MS_MIN, lengthMsOf(job.leaseEndsMs(index) - nowMs))
  const stepMs = Math.min(Math.max(STEP.share * leaseMsMax, STEP.msMin), STEP.msMax)
  if (isLeaseClosed && leaseMsMax - leftMs < stepMs) return undefined
  return { type: 'leased', units: [index], leaseMs: leftMs, isClosed: true }
}
