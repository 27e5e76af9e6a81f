import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { JobReply, ReportedEvent } from '../model/index.ts'
import type { JobContext } from '../ports/index.ts'
import type { UnitRecord } from './unit-record.ts'

/**
 * An *eviction* stops a unit for the machine's owner without its controller's consent (`reclaimer.ts`). A controller
 * would take that exit for a failure and charge a retry. So the worker withholds the exit, and asks for preemption until
 * the controller itself stops the unit.
 */

/** Starts the reason in an evicted unit's `stopping` event. Do not reword it: it is stored. */
export const EVICTED = 'evicted: '

/** How long a responsive controller has to stop an evicted unit. The exit then counts as the loss of a node. */
const WITHHOLD_MS_MAX = 120_000

/** Returns why a unit was evicted, if it was. */
export function evictionOf({ status: { stopping } }: UnitRecord): string | undefined {
  return stopping?.startsWith(EVICTED) ? stopping : undefined
}

/** Throws if the unit was killed, perhaps while it was writing its state. The previous checkpoint is then safer. */
export function requireNotEvicted(unit: UnitRecord): void {
  const eviction = evictionOf(unit)
  if (eviction !== undefined) throw new RoostError('UNIT_FAILED', eviction)
}

/** Returns the events that the unit's controller may see now. */
export function visibleEvents(unit: UnitRecord): readonly ReportedEvent[] {
  return isWithheld(unit) ? unit.unitEvents.filter(({ type }) => type !== 'exited') : unit.unitEvents
}

export function isWithheld(unit: UnitRecord): boolean {
  return !unit.isGivenUp && !unit.status.isSettled && evictionOf(unit) !== undefined
}

/**
 * Asks a controller to restart a unit's job elsewhere, from a checkpoint if possible, without charging a retry.
 * With `pause`, the controller may decline.
 */
export function askToPreempt(
  context: JobContext,
  to: PeerId,
  unit: UnitRecord,
  reason: string,
  pause?: { readonly waitMs: number; readonly workMs: number; readonly isStarved?: boolean },
): Promise<JobReply> {
  return context.ask(to, {
    type: 'unit-preempt',
    unitId: unit.id,
    home: unit.order.controller,
    reason,
    ...(pause && { pause }),
  })
}

/** Tells a controller about an eviction. Returns whether the exit may now be reported. */
export async function announceEviction(context: JobContext, to: PeerId, unit: UnitRecord): Promise<boolean> {
  // The controller stops the job's other units with this reason, and they must not take it for their own eviction.
  const reply = await askToPreempt(context, to, unit, `unit ${evictionOf(unit) ?? EVICTED}`)
  const { nowMs } = context.runtime
  unit.evictionNotedMs ??= nowMs
  unit.isGivenUp ||= reply.type !== 'noted' || nowMs - unit.evictionNotedMs >= WITHHOLD_MS_MAX
  return unit.isGivenUp
}
