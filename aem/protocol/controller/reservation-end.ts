import { REPLACE_MS } from '../base/index.ts'
import {
  isFinal,
  isUnitOver,
  outcomeOf,
  ownUnits,
  type JobEventPayload,
  type JobView,
  type UnitView,
} from '../model/index.ts'

/**
 * Returns the next event for a placed reservation; `attempt-end.ts` does this for jobs. Its units are independent: if a
 * node is lost, the others keep their resources while a replacement is sought. It ends when its period is over.
 */
export function afterReserved(view: JobView, wallMs: number): JobEventPayload | undefined {
  if (view.placement !== 'placed' || isFinal(view.state)) return undefined
  const units = ownUnits(view)
  if (view.cancelling || view.reserved!.untilMs <= wallMs || units.some(isDone)) {
    if (!view.units.every(isUnitOver)) return undefined
    const done = { state: 'done', exitCode: 0, reason: 'the reserved period has ended' } as const
    return { type: 'ended', ...(view.cancelling ? outcomeOf(view) : done) }
  }
  const gone = units.filter((unit) => isGone(unit, wallMs))
  if (gone.length === 0) return undefined
  const missing = (view.growth?.count ?? 0) + gone.length
  return { type: 'resized', missing, units: gone.map(({ index }) => index), wish: view.id }
}

/** Returns whether the unit's period has ended by its node's clock, which may be ahead of ours. */
function isDone({ exit }: UnitView): boolean {
  return exit?.kind === 'exited'
}

/** Returns whether the node has dropped the unit or has been down for `REPLACE_MS`. */
function isGone({ state, endedAtMs = 0 }: UnitView, wallMs: number): boolean {
  return state === 'exited' || (state === 'lost' && endedAtMs + REPLACE_MS <= wallMs)
}
