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

/** Who asks, and the name of what was asked. */
export type Asker = { readonly wish: JobId } & ({ readonly by: string } | { readonly fromUnit: number })

/**
 * What a job's new size means for it; nothing where it has that size. Units that are still looked for are given up first, then those with the highest
 * indexes. `CONFLICT` where it cannot have that size, or none can be given to it now.
 */
export function resized(view: JobView, size: Size, asker: Asker): JobEventPayload | undefined {
  if (view.resizes?.includes(asker.wish)) return undefined
  if (!isActive(view))
    throw refusal(
      `job ${view.id} is not running: it is ${view.state}`,
      'only running jobs can be resized; wait until it starts',
    )
  if (view.description.attached) throw refusal('an attached process cannot be resized', HINT)
  const running = runningUnits(view)
  if (running.length === 0) throw refusal(`job ${view.id} is finishing: all of its units have ended`, HINT)
  const missingBefore = view.growth?.count ?? 0
  const { missing, surplus } =
    'units' in size
      ? { missing: missingBefore, surplus: namedUnits(view, size.units) }
      : changeOf(running, 'count' in size ? size.count : running.length + missingBefore + size.change)
  if (surplus.length === running.length)
    throw refusal('a running job must keep at least one unit', 'use `roost cancel` to stop the whole job')
  if (view.units.length + missing > NODES_MAX)
    throw refusal(`a job can have at most ${NODES_MAX} units, including removed ones`, 'submit a second job')
  if (missing === missingBefore && surplus.length === 0) return undefined
  return { type: 'resized', missing, units: surplus.map(({ index }) => index), ...asker }
}

/** Units to look for, and those to give back. */
function changeOf(running: readonly UnitView[], count: number): { missing: number; surplus: readonly UnitView[] } {
  return { missing: Math.max(0, count - running.length), surplus: running.slice(Math.max(0, count)) }
}

/** Those of the units that the job has not given back yet. */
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
