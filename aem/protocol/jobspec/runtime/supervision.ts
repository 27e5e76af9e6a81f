import { shape } from '../../../../overlay/index.ts'
import { IndexSet, type ArrayDescription } from '../arrays/index.ts'
import { moduleNeeds, modulesShape, type Modules } from './modules.ts'
import { warningSignalShape, type WarningSignal } from './stopping.ts'
import { tasksShape, type Tasks } from './tasks.ts'

/** The job fields that a supervisor inside each unit carries out (execution/tasks/). */
export interface Supervision {
  readonly tasks?: Tasks
  readonly modules?: Modules
  /** The time between TERM and KILL. Default: `KILL_AFTER_MS`. */
  readonly graceMs?: number
  readonly signal?: WarningSignal
  /** Set if processes that outlive the command may be killed without failing it. */
  readonly background?: 'kill'
}

export interface SupervisionOrder extends Supervision {
  /** For an array with tasks: its indexes, as Slurm's variables describe them. */
  readonly arrayRange?: { readonly min: number; readonly max: number; readonly step: number }
}

export const supervisionShapes = {
  tasks: shape.optional(tasksShape),
  modules: shape.optional(modulesShape),
  graceMs: shape.optional(shape.integer()),
  signal: shape.optional(warningSignalShape),
  background: shape.optional(shape.oneOf('kill')),
  arrayRange: shape.optional(shape.record({ min: shape.integer(), max: shape.integer(), step: shape.integer() })),
} as const

export function supervisionOrderOf(
  job: Supervision & { readonly array?: ArrayDescription; readonly wholeArray?: ArrayDescription },
): SupervisionOrder {
  const { tasks, modules, graceMs, signal, background, wholeArray: array = job.array } = job
  return {
    ...(tasks && { tasks }),
    ...(tasks && array && { arrayRange: rangeOf(array) }),
    ...(modules && { modules }),
    ...(graceMs !== undefined && { graceMs }),
    ...(signal && { signal }),
    ...(background && { background }),
  }
}

function rangeOf(array: ArrayDescription): NonNullable<SupervisionOrder['arrayRange']> {
  const indexes = IndexSet.of(array)
  const [min, max] = [indexes.at(0), indexes.at(indexes.length - 1)]
  // Slurm reports the first step that was written, however the indexes are spaced.
  return { min, max, step: Number(/:(\d+)/.exec(array.indexes)?.[1] ?? 1) }
}

/** Returns the node requirements that these fields imply. */
export function supervisionNeeds(
  job: Supervision & { readonly nodes?: number },
): { text: string; expression: string }[] {
  const { tasks, modules, nodes = 1 } = job
  // A batch system starts each unit at its own time, on a host whose address the other units do not know.
  const unbatched = { text: 'tasks on several nodes (no batch system)', expression: 'BatchSystem =?= undefined' }
  return [...(modules ? moduleNeeds(modules) : []), ...(tasks && nodes > 1 ? [unbatched] : [])]
}
