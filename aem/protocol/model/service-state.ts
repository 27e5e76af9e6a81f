import { backoffMs } from '../../../overlay/index.ts'
import { shorten } from '../base/index.ts'
import type { CopyHealth } from './copy-permit.ts'
import type { JobEvent, JobEventPayload } from './events.ts'
import { isActive, isUnitOver, type JobView, type UnitView } from './job-view.ts'
import { serviceSnapshot } from './service-snapshot.ts'
import { runningUnits } from './size.ts'

/**
 * The state of a service. Each index of `units` is a slot that holds its latest copy, so the state does not grow. A
 * replacement reuses the index under a new attempt number, which keeps unit ids unique.
 */

/** The backoff of a slot whose copies keep ending. The first replacement is immediate. */
const BACKOFF = { firstMs: 1_000, lastMs: 120_000 } as const
/** How long a copy must run to reset its slot's backoff. */
const STABLE_MS = 600_000
/** The number of events between two snapshots. The log keeps up to twice as many. */
const SNAPSHOT_EVENTS_COUNT = 200
/** The length of each reason in a snapshot, which must fit in one log command. */
const KEPT_REASON_CHARS = 100

/** Completes the state of a service after the rules for all jobs have applied an event. */
export function serviceAfter(applied: JobView, event: JobEvent): JobView {
  if (applied.placement !== 'placed') return applied
  const hasEnded = event.type === 'unit-exited' || event.type === 'unit-lost'
  const { growth, activeUnit, ...rest } = applied
  const units = rest.units.map((unit) => (hasEnded && unit.index === event.unit ? withFailure(unit, event.atMs) : unit))
  const count = isActive(applied) ? (rest.size ?? 0) - runningUnits(rest).length : 0
  const view: JobView = {
    ...rest,
    units,
    faultyNodes: units.flatMap((unit) => (isUnitOver(unit) && delayOf(unit) > 0 ? (unit.node ?? []) : [])),
    ...(activeUnit !== undefined && !(hasEnded && event.unit === activeUnit) && { activeUnit }),
    ...(count > 0 && { growth: { sinceMs: event.atMs, reason: 'looking for nodes', ...growth, count } }),
  }
  if (!isActive(view) || view.suspension?.isOn || view.suspending) return view
  const described = units.map((unit) => (isOnStandby(view, unit) ? { ...unit, reason: 'on standby' } : unit))
  return { ...view, units: described, reason: describeService(view) }
}

function withFailure(unit: UnitView, atMs: number): UnitView {
  const { startedAtMs = atMs, failuresCount = 0, isGivenBack } = unit
  if (isGivenBack) return unit
  return { ...unit, failuresCount: atMs - startedAtMs >= STABLE_MS ? 1 : failuresCount + 1 }
}

function delayOf({ failuresCount = 0, isGivenBack }: UnitView): number {
  return failuresCount < 2 || isGivenBack ? 0 : backoffMs(failuresCount - 2, BACKOFF.firstMs, BACKOFF.lastMs)
}

/** Returns whether a copy is placed, but must not start its command. */
export function isOnStandby({ description, activeUnit }: JobView, { index, state, isGivenBack }: UnitView): boolean {
  return description.service?.standby === true && state === 'starting' && !isGivenBack && index !== activeUnit
}

/** Adds the health that workers have reported for each slot to a service's units and reasons. */
export function withHealth(
  view: JobView,
  reports: ReadonlyMap<number, CopyHealth & { readonly unitId: string }>,
): JobView {
  if (!isActive(view) || view.suspension?.isOn || view.suspending) return view
  const units = view.units.map((unit): UnitView => {
    const report = reports.get(unit.index)
    if (!report || report.unitId !== unit.unitId || unit.state !== 'running' || unit.isGivenBack) return unit
    const { hasPassed, failure } = report
    if (!hasPassed)
      return { ...unit, health: 'starting', reason: `no check has passed yet${failure ? `: ${failure}` : ''}` }
    return failure === undefined
      ? { ...unit, health: 'healthy' }
      : { ...unit, health: 'unhealthy', reason: `unhealthy: ${failure}` }
  })
  return { ...view, units, reason: describeService({ ...view, units }) }
}

function describeService(view: JobView): string {
  const { units, size, growth } = view
  const countOf = (wanted: UnitView['health']): number =>
    runningUnits(view).filter(({ state, health = 'healthy' }) => state === 'running' && health === wanted).length
  const others = Object.entries({
    unhealthy: countOf('unhealthy'),
    'not healthy yet': countOf('starting'),
    'on standby': units.filter((unit) => isOnStandby(view, unit)).length,
  }).map(([label, count]) => (count > 0 ? `, ${count} ${label}` : ''))
  const ended = growth && units.find((unit) => isUnitOver(unit) && !unit.isGivenBack)
  const delayMs = ended ? delayOf(ended) : 0
  const parts = [
    `${countOf('healthy')} of ${size} ${size === 1 ? 'copy' : 'copies'} running${others.join('')}`,
    ended && `replacing unit ${ended.index}${delayMs > 0 ? ` after ${delayMs / 1_000} s` : ''} (${ended.reason})`,
    growth?.reason,
  ]
  return shorten(parts.filter(Boolean).join('; '))
}

/** An empty slot, which may be filled `delayMs` after the Unix time `sinceMs`. */
export interface Vacancy {
  readonly index: number
  readonly sinceMs: number
  readonly delayMs: number
}

/** Returns the slots that need a copy and whose previous one has stopped, earliest first. */
export function vacanciesOf({ units, growth }: JobView): Vacancy[] {
  const unused = units.filter((unit) => unit.isGivenBack || isUnitOver(unit)).slice(0, growth?.count ?? 0)
  const vacancies = unused
    .filter(isUnitOver)
    .map((unit) => ({ index: unit.index, sinceMs: unit.endedAtMs ?? 0, delayMs: delayOf(unit) }))
  if (unused.length < (growth?.count ?? 0)) vacancies.push({ index: units.length, sinceMs: 0, delayMs: 0 })
  return vacancies.sort((one, other) => one.sinceMs + one.delayMs - other.sinceMs - other.delayMs)
}

/** Returns the event that stops the chosen copies and asks for as many new ones. */
export function replaced(
  view: JobView,
  reason: string,
  isChosen: (unit: UnitView) => boolean,
): JobEventPayload | undefined {
  const units = runningUnits(view)
    .filter(isChosen)
    .map(({ index }) => index)
  if (!isActive(view) || units.length === 0) return undefined
  return { type: 'resized', missing: (view.growth?.count ?? 0) + units.length, units, wish: view.id, reason }
}

/** Returns a snapshot if one is due. The log keeps the previous one, because this write may yet be overwritten. */
export function compacted(view: JobView): JobEventPayload | undefined {
  const { compactedNumber: keptFrom = 2 } = view
  if (!isActive(view) || view.suspending || view.lastNumber - keptFrom < SNAPSHOT_EVENTS_COUNT) return undefined
  const units = view.units.map((unit) => ({
    ...withShortReason(unit),
    ...(unit.exit && { exit: withShortReason(unit.exit) }),
  }))
  return { type: 'compacted', keptFrom, snapshot: serviceSnapshot({ ...view, units }, 'snapshot') }
}

function withShortReason(value: object): object {
  return 'reason' in value
    ? { ...value, reason: [...String(value.reason)].slice(0, KEPT_REASON_CHARS).join('') }
    : value
}

/** Applies a snapshot, whether or not the events before it are still in the log. */
export function restored(view: JobView, { snapshot, number }: JobEvent & { type: 'compacted' }): JobView {
  const { held: _held, sentCount: _sentCount, sampledCount: _sampledCount, ...kept } = view
  return {
    ...kept,
    ...snapshot,
    units: snapshot.units.map(({ isGivenBack, ...unit }) => ({ ...unit, ...(isGivenBack && { isGivenBack }) })),
    ...(snapshot.suspension?.isOn ? { state: 'suspended', reason: 'suspended' } : { state: 'running' }),
    placement: 'placed',
    isEligible: true,
    compactedNumber: number,
  }
}
