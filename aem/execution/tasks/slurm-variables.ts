import { jobNumberOf, submittedIdOf, taskCountOf, tasksPerNode, type UnitOrder } from '../../protocol/index.ts'
import type { Variables } from './shell-text.ts'

/** Returns the variables of sbatch(1) that describe the job itself, in Slurm's formats. */
export function jobVariables({ jobId, name, array, arrayRange, attempt }: UnitOrder): Variables {
  return {
    SLURM_JOB_NAME: name,
    SLURM_RESTART_COUNT: attempt > 1 ? attempt - 1 : undefined,
    SLURM_ARRAY_JOB_ID: array && jobNumberOf(submittedIdOf(jobId)),
    SLURM_ARRAY_TASK_ID: array?.index,
    SLURM_ARRAY_TASK_COUNT: array?.count,
    SLURM_ARRAY_TASK_MIN: arrayRange?.min,
    SLURM_ARRAY_TASK_MAX: arrayRange?.max,
    SLURM_ARRAY_TASK_STEP: arrayRange?.step,
  }
}

/** Returns the variables of sbatch(1) that describe the allocation, except for the names of its nodes. */
export function allocationVariables(order: UnitOrder, coresPerNode: readonly number[]): Variables {
  const { jobId, tasks = {}, count: nodes, cores, memoryBytes, devices = [], env } = order
  const isCounted = tasks.count !== undefined || tasks.perNode !== undefined
  const tasksCount = isCounted ? taskCountOf(tasks, nodes) : undefined
  // Without a number of tasks, Slurm reports how many would fit.
  const layout = isCounted
    ? tasksPerNode(tasks, nodes)
    : coresPerNode.map((count) => Math.max(1, Math.floor(count / (tasks.cores ?? 1))))
  const isMemoryPerNode = !('SLURM_MEM_PER_CPU' in env || 'SLURM_MEM_PER_GPU' in env)
  return {
    SLURM_CLUSTER_NAME: 'roost',
    SLURM_JOB_PARTITION: order.queue?.name ?? 'roost',
    SLURM_JOB_ID: jobNumberOf(jobId),
    SLURM_JOBID: jobNumberOf(jobId),
    SLURM_JOB_RESERVATION: order.reservation,
    SLURM_JOB_NUM_NODES: nodes,
    SLURM_NNODES: nodes,
    SLURM_NODE_ALIASES: '(null)',
    SLURM_TOPOLOGY_ADDR_PATTERN: 'node',
    SLURM_NTASKS: tasksCount,
    SLURM_NPROCS: tasksCount,
    SLURM_NTASKS_PER_NODE: tasks.perNode,
    SLURM_TASKS_PER_NODE: countsText(layout),
    SLURM_CPUS_PER_TASK: tasks.cores,
    SLURM_CPUS_ON_NODE: cores,
    SLURM_JOB_CPUS_PER_NODE: countsText(coresPerNode),
    SLURM_MEM_PER_NODE: memoryBytes && isMemoryPerNode ? Math.ceil(memoryBytes / 1024 ** 2) : undefined,
    SLURM_MEM_PER_CPU: undefined,
    SLURM_GPUS_PER_TASK: tasks.gpus,
    SLURM_GPUS_ON_NODE: gpuCountOf(order) || undefined,
    ...(devices.length > 0 && { SLURM_JOB_GPUS: devices.map(({ index }) => index).join(',') }),
    SLURM_NODEID: order.index,
    SLURM_PROCID: 0,
    SLURM_LOCALID: 0,
    SLURM_GTIDS: 0,
    SLURM_PRIO_PROCESS: 0,
  }
}

export function gpuCountOf({ devices, gpus }: UnitOrder): number {
  return devices?.length ?? gpus?.count ?? 0
}

/** Formats one number per node with repeats compressed: `2(x3),1`. */
export function countsText(counts: readonly number[]): string {
  const runs: { count: number; times: number }[] = []
  for (const count of counts) {
    const run = runs.at(-1)
    if (run?.count === count) run.times++
    else runs.push({ count, times: 1 })
  }
  return runs.map(({ count, times }) => (times === 1 ? String(count) : `${count}(x${times})`)).join(',')
}
