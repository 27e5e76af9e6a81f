import type { GpuGroup } from '../../../../overlay/index.ts'
import type { BatchJob, BatchRequest, BatchSystem, Cluster, BatchTarget } from '../batch-system.ts'
import { mebibytesOf, MIB, minutesOf } from './amounts.ts'
import { clusterOf, type Host } from './hosts.ts'

/**
 * Runs a command with a pipe as its stdout, and exits with its status. srun holds back incomplete lines, which stalls
 * protocols such as SFTP, unless it gets `--unbuffered`; but that makes stdout a terminal.
 */
const THROUGH_PIPE = 'exec 3>&1; exit "$({ { "$@" 3>&- 4>&-; echo $? >&4; } | cat >&3; } 4>&1)"'

/** The sinfo(1) fields and their widths. A host has one row per partition, and `*` marks the default partition. */
const HOST_FIELDS = 'Partition:64,CPUsState:48,Memory:24,AllocMem:24'

/** Matches a limit on queued jobs, a full or busy controller, and a partition that is closed for maintenance. */
const BUSY =
  /(Max|Grp)SubmitJob|queue full|temporarily|try again|Socket timed out|Unable to contact|submissions disabled|inactive or drain/

/** The adapter for Slurm 20.11 and later. Without `--all`, squeue and sinfo leave out hidden partitions and their jobs. */
export const slurm: BatchSystem = {
  name: 'slurm',
  mark: 'sbatch',
  programs: ['sbatch', 'squeue', 'scancel', 'sinfo'],
  variables: ['SLURM_'],
  signalsAllProcesses: true,
  detectsOversized: true,
  taskVariable: 'SLURM_ARRAY_TASK_ID',
  submit: (request, target) => ({
    program: 'sbatch',
    arguments: [
      `--job-name=${request.name}`,
      `--chdir=${request.directory}`,
      `--output=${request.output}`,
      '--no-requeue',
      ...(request.tasksCount === undefined ? [] : [`--array=1-${request.tasksCount}`]),
      ...resourceOptions(request),
      ...whereFor(target),
      request.script,
    ],
    busyMessage: BUSY,
  }),
  cancel: (ids) => ({ program: 'scancel', arguments: ids }),
  join: {
    idVariable: 'SLURM_JOB_ID',
    // With a single -Q, srun still reports the exit status on stderr.
    before: (id, { hasTerminal }) => [
      ...['srun', `--jobid=${id}`, '--overlap', '--nodes=1', '--ntasks=1', '--relative=0', '-QQ'],
      ...(hasTerminal ? ['--pty'] : ['--unbuffered', '/bin/sh', '-c', THROUGH_PIPE, 'roost-exec']),
    ],
  },
  // The reason comes last because it may contain spaces.
  jobs: {
    program: 'squeue',
    arguments: ['--all', '--me', '--noheader', '--array', '--states=all', '--format=%i %T %j %S %r'],
  },
  readJobs: (output) => rowsOf(output).map(readJob),
  cluster: [
    { program: 'sinfo', arguments: ['--all', '--noheader', '--Node', `--Format=${HOST_FIELDS}`] },
    { program: 'squeue', arguments: ['--all', '--noheader', '--states=PENDING', '--format=%P'] },
  ],
  readCluster: ([hosts = '', waiting = ''], { partition }) => readCluster(hosts, waiting, partition),
  gpus: {
    command: { program: 'sinfo', arguments: ['--all', '--noheader', '--exact', '--format=%R %G'] },
    read: readGpus,
  },
  forecast: {
    ask: (target) => ({
      program: 'sbatch',
      arguments: ['--test-only', ...whereFor(target), '--wrap=true'],
      printsToStderr: true,
      busyMessage: BUSY,
    }),
    read: (output) => readTime(/ to start at (\S+)/.exec(output)?.[1]),
  },
}

function resourceOptions({ cores, isSpread, memoryBytes = 0, timeMs, gpus, isExclusive }: BatchRequest): string[] {
  const memory = isSpread ? `--mem-per-cpu=${mebibytesOf(memoryBytes / cores)}` : `--mem=${mebibytesOf(memoryBytes)}`
  return [
    ...(isSpread ? [`--ntasks=${cores}`] : ['--nodes=1', '--ntasks=1', `--cpus-per-task=${cores}`]),
    ...(gpus ? [`${isSpread ? '--gpus=' : '--gres=gpu:'}${gpus.model ? `${gpus.model}:` : ''}${gpus.count}`] : []),
    ...(isExclusive ? ['--exclusive'] : []),
    // 0 would request all memory.
    ...(memoryBytes > 0 ? [memory] : []),
    ...(timeMs === undefined ? [] : [`--time=${minutesOf(timeMs)}`]),
  ]
}

function whereFor({ partition, account, options }: BatchTarget): string[] {
  return [
    ...(partition === undefined ? [] : [`--partition=${partition}`]),
    ...(account === undefined ? [] : [`--account=${account}`]),
    ...options,
  ]
}

function readJob([id, state, name, start, ...words]: readonly string[]): BatchJob {
  const task = /_(\d+)$/.exec(id!)?.[1]
  const job = { id: id!, name: name!, ...(task && { task: Number(task) }) }
  if (WAITING.has(state!)) {
    const reason = words.join(' ')
    if (IMPOSSIBLE.some((pattern) => pattern.test(reason))) return { ...job, state: 'queued', reason }
    const startsAtMs = readTime(start)
    // `None` means that the scheduler has not considered the job yet.
    const waitsFor = reason === 'None' ? undefined : reason
    return { ...job, state: 'queued', ...(waitsFor && { waitsFor }), ...(startsAtMs !== undefined && { startsAtMs }) }
  }
  if (!ENDED.has(state!)) return { ...job, state: 'running' }
  const end = ({ TIMEOUT: 'timeout', DEADLINE: 'timeout', OUT_OF_MEMORY: 'oom' } as const)[state!]
  return { ...job, state: 'ended', reason: state!, ...(end && { end }) }
}

/**
 * The states of queued and finished jobs, from "JOB STATE CODES" in squeue(1). Any other state counts as running, so
 * that a state added by a later Slurm never makes roost abandon a live job.
 */
const WAITING: ReadonlySet<string> = new Set(
  'PENDING REQUEUED REQUEUE_HOLD REQUEUE_FED RESV_DEL_HOLD SPECIAL_EXIT EXPEDITING'.split(' '),
)
const ENDED: ReadonlySet<string> = new Set(
  'BOOT_FAIL CANCELLED COMPLETED DEADLINE FAILED NODE_FAIL OUT_OF_MEMORY PREEMPTED REVOKED TIMEOUT'.split(' '),
)

/**
 * The "JOB REASON CODES" in squeue(1) that clear only if the job or the cluster is changed. Limits per user, account or
 * group clear when other jobs end, and `PartitionNodeLimit` when hosts come back. `InvalidAccount` proves nothing:
 * sbatch refuses a wrong account, and Slurm 23.11 without an accounting database shows it for as long as any job waits.
 */
const IMPOSSIBLE: readonly RegExp[] = [
  /^(PartitionTimeLimit|PartitionConfig|BadConstraints|MaxMemPerLimit|DependencyNeverSatisfied|JobHoldMaxRequeue)$/,
  /^(InvalidQOS|(Account|QOS)NotAllowed)$/,
  /^(QOS|Assoc)Max\w+Per(Job|Node)(Limit)?$/,
  /^QOSMin/,
]

function readCluster(output: string, waiting: string, wanted: string | undefined): Cluster {
  const rows = rowsOf(output)
  const partition = rows
    .map(([name]) => name!)
    .find((name) => (wanted === undefined ? name.endsWith('*') : nameOf(name) === wanted))
  const queued = rowsOf(waiting).filter(([names]) => partition && names!.split(',').includes(nameOf(partition)))
  const hosts = rows.filter(([name]) => name === partition).map(readHost)
  return clusterOf(partition && nameOf(partition), hosts, queued.length)
}

function readHost([, states, memory, allocated]: readonly string[]): Host {
  // CPU counts: allocated, idle, other (for example down), total.
  const [, freeCores = 0, , cores = 0] = states!.split('/').map(Number)
  const memoryBytes = Number(memory) * MIB
  return { cores, freeCores, memoryBytes, freeMemoryBytes: memoryBytes - Number(allocated) * MIB }
}

/** Parses generic resources such as `gpu:a100:4(S:0-1),gpu:2,mps:400`. */
function readGpus(output: string, partition: string): GpuGroup[] {
  return rowsOf(output)
    .filter(([name]) => name === partition)
    .flatMap(([, resources = '']) => [...resources.matchAll(/(?:^|,)gpu:(?:([^:,(]+):)?(\d+)(?=[,(]|$)/g)])
    .map(([, model, count]) => ({ count: Number(count), ...(model && { model }) }))
}

/** Parses a time in the local time zone. Returns undefined for `N/A`. */
function readTime(text = ''): number | undefined {
  const wallMs = Date.parse(text)
  return Number.isNaN(wallMs) ? undefined : wallMs
}

function nameOf(partition: string): string {
  return partition.replace('*', '')
}

function rowsOf(output: string): string[][] {
  const lines = output.split('\n').map((line) => line.trim())
  return lines.filter((line) => line !== '').map((line) => line.split(/\s+/))
}
