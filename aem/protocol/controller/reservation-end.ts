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
 * What follows of a reservation that has its nodes, as `attempt-end.ts` says it of jobs. Its units are no gang any more: where one node is gone the others keep their room, and
 * another node is looked for in its place. It ends when its time is over, with the nodes that it has then.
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

/** Its node's clock may be ahead. */
function isDone({ exit }: UnitView): boolean {
  return exit?.kind === 'exited'
}

/** Its node has given it up, or is away and did not come back soon with all that it kept. */
function isGone({ state, endedAtMs = 0 }: UnitView, wallMs: number): boolean {
  return state === 'exited' || (state === 'lost' && endedAtMs + REPLACE_MS <= wallMs)
}
