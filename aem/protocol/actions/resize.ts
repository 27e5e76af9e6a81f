import { RoostError } from '../../../overlay/index.ts'
import { NODES_MAX, type JobId } from '../base/index.ts'
import {
  isActive,
  isUnitOver,
  runningUnits,
  type JobEventPayload,
  type JobView,
  type Size,
  type UnitView,
} from '../model/index.ts'
import { COPIES_MAX } from '../jobspec/index.ts'

/** The user or unit that requested a resize. `wish` is the request id. */
export type Requester = { readonly wish: JobId } & ({ readonly by: string } | { readonly fromUnit: number })

/**
 * Returns the event that resizes a job, or undefined if nothing changes. Shrinking removes pending units first, then
 * those with the highest indexes. Throws `CONFLICT` if the size is invalid or the job cannot be resized now.
 */
export function resized(view: JobView, size: Size, requester: Requester): JobEventPayload | undefined {
  if (view.resizes?.includes(requester.wish)) return undefined
  if (!isActive(view))
    throw refusal(
      `job ${view.id} is not running: it is ${view.state}`,
      'only running jobs can be resized; wait until it starts',
    )
  if (view.description.attached) throw refusal('an attached process cannot be resized', HINT)
  if (view.description.tasks) throw refusal('a job with tasks cannot be resized', 'submit it again with other `nodes`')
  // The active copy of a service is the last to go.
  const running = runningUnits(view).toSorted(
    (one, other) => Number(other.index === view.activeUnit) - Number(one.index === view.activeUnit),
  )
  const { service } = view.description
  if (running.length === 0 && !service) throw refusal(`job ${view.id} is finishing: all of its units have ended`, HINT)
  const missingBefore = view.growth?.count ?? 0
  const { missing, surplus } =
    'units' in size
      ? { missing: missingBefore, surplus: namedUnits(view, size.units) }
      : changeOf(running, 'count' in size ? size.count : running.length + missingBefore + size.change)
  if (service && running.length + missing > COPIES_MAX)
    throw refusal(`a service can have at most ${COPIES_MAX} copies`, 'submit a second job with the same service name')
  if (surplus.length === running.length && !(service && missing > 0))
    throw refusal('a running job must keep at least one unit', 'use `roost cancel` to stop the whole job')
  if (view.units.length + missing > NODES_MAX)
    throw refusal(`a job can have at most ${NODES_MAX} units, including removed ones`, 'submit a second job')
  if (missing === missingBefore && surplus.length === 0) return undefined
  return { type: 'resized', missing, units: surplus.map(({ index }) => index), ...requester }
}

/** Returns how many units to add, and which to remove, to reach `count`. */
function changeOf(running: readonly UnitView[], count: number): { missing: number; surplus: readonly UnitView[] } {
  return { missing: Math.max(0, count - running.length), surplus: running.slice(Math.max(0, count)) }
}

/** Returns the units with these indexes, skipping those that were already removed. */
function namedUnits({ id, units }: JobView, indexes: readonly number[]): readonly UnitView[] {
  return [...new Set(indexes)].flatMap((index) => {
    const unit = units[index]
    if (unit?.isGivenBack) return []
    if (unit === undefined || unit.state === 'waiting') throw refusal(`job ${id} has no unit ${index}`, HINT)
    if (isUnitOver(unit)) throw refusal(`unit ${index} of job ${id} has ended: ${unit.reason}`, HINT)
    return [unit]
  })
}

const HINT = 'see the state of each unit with `roost show JOB`'

function refusal(message: string, hint: string): RoostError {
  return new RoostError('CONFLICT', message, { hint })
}
