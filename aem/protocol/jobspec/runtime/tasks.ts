import { shape, type Shape } from '../../../../overlay/index.ts'
import { NODES_MAX } from '../../base/index.ts'
import { malformedJob, type FieldReader } from '../fields/index.ts'

/**
 * The task geometry of a job whose command runs once, on the first node, and starts tasks with `srun` or `mpirun`. The
 * other units only hold their resources. An absent member was not requested, so its `SLURM_` variable stays unset.
 */
export interface Tasks {
  /** The number of tasks on all nodes together. Default: `perNode` on each node. */
  readonly count?: number
  /** The most tasks on one node. Default: an even share of `count`, or 1. */
  readonly perNode?: number
  /** The cores of each task. Default: 1. */
  readonly cores?: number
  /** The GPUs of each task. Default: every task sees all GPUs of its unit. */
  readonly gpus?: number
}

/** The limit on each member of `Tasks`, and on the tasks of a job. */
export const TASKS_MAX = 65_536

const amount = shape.optional(shape.integer(1, TASKS_MAX))
export const tasksShape: Shape<Tasks> = shape.record({ count: amount, perNode: amount, cores: amount, gpus: amount })

/** Reads `tasks`, and returns it with the numbers of nodes and cores that it implies. */
export function readTasks(job: FieldReader): { tasks: Tasks; nodes: number; cores: number } | undefined {
  if (job.take('tasks') === undefined) return undefined
  const tasks = readGeometry(job)
  const { count, perNode } = tasks
  const nodes = job.count('nodes', NODES_MAX) ?? (count && perNode ? Math.ceil(count / perNode) : 1)
  if (nodes > NODES_MAX) throw malformedJob(['tasks'], `the tasks need ${nodes} nodes; the limit is ${NODES_MAX}`)
  if (count && count < nodes) throw malformedJob(['tasks'], `${nodes} nodes need at least ${nodes} tasks, not ${count}`)
  if (count && perNode && count > perNode * nodes)
    throw malformedJob(['tasks'], `${count} tasks at ${perNode} per node need more than ${nodes} nodes`)
  const [most = 1] = tasksPerNode(tasks, nodes)
  const cores = job.count('cores', TASKS_MAX) ?? most * (tasks.cores ?? 1)
  if (cores > TASKS_MAX || taskCountOf(tasks, nodes) > TASKS_MAX)
    throw malformedJob(['tasks'], `a job can have at most ${TASKS_MAX} tasks, and as many cores on each node`)
  return { tasks, nodes, cores }
}

function readGeometry(job: FieldReader): Tasks {
  const table = typeof job.take('tasks') === 'object' ? job.table('tasks') : undefined
  if (!table) return { count: job.count('tasks', TASKS_MAX) ?? 1 }
  const [count, perNode, cores, gpus] = ['count', 'per-node', 'cores', 'gpus'].map((name) =>
    table.count(name, TASKS_MAX),
  )
  table.refuseOthers({})
  return { ...(count && { count }), ...(perNode && { perNode }), ...(cores && { cores }), ...(gpus && { gpus }) }
}

export function taskCountOf({ count, perNode = 1 }: Tasks, nodes: number): number {
  return count ?? perNode * nodes
}

/** Returns the number of tasks on each node. If they do not divide evenly, the first nodes get one more. */
export function tasksPerNode(tasks: Tasks, nodes: number): number[] {
  const count = taskCountOf(tasks, nodes)
  return Array.from({ length: nodes }, (_, index) => Math.ceil((count - index) / nodes))
}
