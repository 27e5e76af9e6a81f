import { taskCountOf, tasksPerNode, type JobFields } from '../../protocol/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { ReadOptions } from '../job-text.ts'
import type { Template } from '../shell.ts'
import { exports, STREAM_NAMES, type Batch } from './batch.ts'
import type { Directive } from './directives.ts'
import { exportVariables } from './exported-variables.ts'
import { readSbatch, type SlurmScript } from './sbatch/index.ts'

/** Translates the `#SBATCH` lines of a script that runs on every node, in an empty sandbox. */
export function readPerNodeSbatch(
  directives: readonly Directive[],
  draft: Draft,
  { overrides = {}, sbatch = [] }: ReadOptions,
  native: JobFields,
): SlurmScript {
  const slurm = readSbatch(directives, draft, { overrides, sbatch }, native)
  const { chdir, exported, origins } = slurm.batch
  if (chdir) draft.set(['workdir'], chdir.value, chdir.origin)
  if (exported) exportVariables(draft, exported, { overrides }, exported.origin)
  selectGpuNodes(draft, directives[0]?.origin ?? { line: 0, column: 1, name: '--gres' })
  const streams = { ...slurm.batch.streams }
  for (const stream of STREAM_NAMES) streams[stream] = origins[stream] && streams[stream]?.map(perNodePlaceholder)
  const isArray = draft.has('array') || Boolean(native['array'] ?? overrides['array'])
  const batch: Batch = { streams, origins, before: [slurmVariables(draft, isArray)] }
  draft.remove('tasks')
  return { ...slurm, batch }
}

/** Replaces a request for GPUs with a condition on the nodes. */
function selectGpuNodes(draft: Draft, origin: Origin): void {
  const { count, model } = (draft.get(['gpus']) ?? {}) as { count?: number; model?: string }
  // Only an allocation can select devices by their memory.
  if (draft.get(['gpus', 'min-memory']) !== undefined) return
  draft.remove('gpus')
  if (!count) return
  draft.require(`Gpus >= ${count}`, origin)
  if (model) draft.require(`regexp(${JSON.stringify(model.replaceAll('.', '[.]'))}, GpuModel, "i")`, origin)
  draft.note(origin, 'the job runs on nodes that have GPUs, but none is allocated to it')
}

const PLACEHOLDER_VARIABLES: Readonly<Record<string, string>> = {
  SLURMD_NODENAME: 'ROOST_NODE',
  SLURM_PROCID: 'ROOST_INDEX',
  SLURM_JOB_USER: 'USER',
}

/** Adapts a part of a file name. Zero padding is dropped, because the job's id is not a number here. */
function perNodePlaceholder(part: Template[number]): Template[number] {
  if (typeof part === 'string') return part
  const variable = part.variable.replace(/^\(printf \S+ "\$(.*)"\)$/, '$1')
  return { variable: PLACEHOLDER_VARIABLES[variable] ?? variable }
}

function slurmVariables(draft: Draft, isArray: boolean): string {
  const tasks = (draft.get(['tasks']) ?? {}) as { count?: number; cores?: number }
  const nodes = Number(draft.get(['nodes']) ?? 1)
  const [count, [perNode = 1]] = [String(taskCountOf(tasks, nodes)), tasksPerNode(tasks, nodes)]
  const [job, machine] = ['"$ROOST_JOB"', '"$(uname -n)"']
  return exports({
    SLURM_JOB_ID: job,
    SLURM_JOBID: job,
    SLURM_JOB_NAME: '"$ROOST_JOB_NAME"',
    SLURM_JOB_NUM_NODES: '"$ROOST_COUNT"',
    SLURM_NNODES: '"$ROOST_COUNT"',
    SLURM_JOB_NODELIST: machine,
    SLURM_NODELIST: machine,
    SLURMD_NODENAME: machine,
    SLURM_NODEID: '"$ROOST_INDEX"',
    SLURM_PROCID: `$((ROOST_INDEX * ${perNode}))`,
    SLURM_LOCALID: '0',
    SLURM_NTASKS: count,
    SLURM_NPROCS: count,
    SLURM_TASKS_PER_NODE: String(perNode),
    SLURM_NTASKS_PER_NODE: String(perNode),
    SLURM_CPUS_PER_TASK: String(tasks.cores ?? 1),
    SLURM_CPUS_ON_NODE: '"$ROOST_CORES"',
    SLURM_JOB_CPUS_PER_NODE: '"$ROOST_CORES"',
    SLURM_SUBMIT_DIR: '"$ROOST_SANDBOX"',
    ...(isArray && {
      SLURM_ARRAY_JOB_ID: '"${ROOST_JOB%_*}"',
      SLURM_ARRAY_TASK_ID: '"$ROOST_ARRAY_INDEX"',
      SLURM_ARRAY_TASK_COUNT: '"$ROOST_ARRAY_COUNT"',
    }),
  })
}
