import {
  ON_HOLD,
  type BatchJob,
  type BatchRequest,
  type BatchSystem,
  type Cluster,
  type BatchTarget,
} from '../batch-system.ts'
import { mebibytesOf, MIB, secondsOf } from './amounts.ts'
import { clusterOf, type Host } from './hosts.ts'

const NOTHING = /no job status to report/

/** The adapter for IBM LoadLeveler 3 and later, with classes as partitions. */
export const loadleveler: BatchSystem = {
  name: 'loadleveler',
  mark: 'llsubmit',
  programs: ['llsubmit', 'llq', 'llcancel', 'llclass', 'llstatus'],
  variables: ['LOADL'],
  // llsubmit reads the job command file from stdin.
  submit: (request, target) => ({
    program: '/bin/sh',
    arguments: ['-c', `printf '# @ %s\\n' "$@" | llsubmit -`, 'llsubmit', ...keywordsOf(request, target), 'queue'],
  }),
  cancel: (ids) => ({ program: 'llcancel', arguments: ids }),
  jobs: { program: 'llq', arguments: ['-r', '%id', '%jn', '%st'], emptyMessage: NOTHING },
  readJobs: (output) => rowsOf(output).map(readJob),
  cluster: [
    { program: 'llclass', arguments: [] },
    { program: 'llstatus', arguments: ['-r', '%n', '%cpu', '%m', '%sts'] },
    { program: 'llq', arguments: ['-r', '%c', '%st'], emptyMessage: NOTHING },
  ],
  readCluster,
  // The operator defines GPUs as a consumable resource, which is listed as `gpu(FREE,TOTAL)`.
  gpus: {
    command: { program: 'llstatus', arguments: ['-R'] },
    read: (output) => Array.from(output.matchAll(/\bgpu\(\d+,(\d+)\)/gi), ([, count]) => ({ count: Number(count) })),
  },
}

/** LoadLeveler's default class. */
const NO_CLASS = 'No_Class'

function keywordsOf(request: BatchRequest, { partition = NO_CLASS, account, options }: BatchTarget): string[] {
  const { name, script, directory, output, cores, isSpread, memoryBytes = 0, timeMs, gpus, isExclusive } = request
  // The script runs once, on the first host. Each task reserves one processor.
  const tasks = isSpread
    ? [`total_tasks = ${cores}`, 'blocking = unlimited']
    : ['node = 1', `tasks_per_node = ${cores}`]
  return [
    `job_name = ${name}`,
    `executable = ${script}`,
    `initialdir = ${directory}`,
    `output = ${output}`,
    `error = ${output}`,
    `class = ${partition}`,
    'notification = never',
    'restart = no',
    ...(cores === 1 ? ['job_type = serial'] : ['job_type = parallel', ...tasks]),
    ...(memoryBytes > 0 ? [`resources = ConsumableMemory(${mebibytesOf(memoryBytes / cores)}mb)`] : []),
    ...(gpus ? [`node_resources = gpu(${gpus.count})`] : []),
    ...(isExclusive ? ['node_usage = not_shared'] : []),
    ...(timeMs === undefined ? [] : [`wall_clock_limit = ${secondsOf(timeMs)}`]),
    ...(account === undefined ? [] : [`account_no = ${account}`]),
    ...options,
  ]
}

function readJob([id = '', name = '', state = '']: readonly string[]): BatchJob {
  const job = { id, name }
  if (WAITING.has(state)) return { ...job, state: 'queued', ...(HELD.has(state) && { waitsFor: ON_HOLD }) }
  return ENDED.has(state) ? { ...job, state: 'ended', reason: `state ${state}` } : { ...job, state: 'running' }
}

/**
 * The state codes of a waiting job: idle, not queued, deferred, held, or requeued after a host vacated or rejected the
 * job.
 */
const WAITING: ReadonlySet<string> = new Set(['I', 'NQ', 'D', 'H', 'S', 'HS', 'V', 'X'])
const HELD: ReadonlySet<string> = new Set(['H', 'S', 'HS'])
/** The state codes of a finished job: completed, cancelled, removed, terminated, submission error, and not run. */
const ENDED: ReadonlySet<string> = new Set(['C', 'CA', 'RM', 'TX', 'SX', 'NR'])

/**
 * Counts processors by class and memory by host. LoadLeveler reports neither a class's hosts nor free memory, so the
 * memory of idle hosts counts as free.
 */
function readCluster(
  [classes = '', machines = '', jobs = '']: readonly string[],
  { partition = NO_CLASS }: BatchTarget,
): Cluster {
  // Columns: name, two time limits, free slots, total slots, description.
  const rows = classes.split('\n').map((line) => line.trim().split(/ +/))
  const row = rows.find(([name, , , , slots]) => name === partition && Number(slots) >= 0)
  const waiting = rowsOf(jobs).filter(([name, state]) => name === partition && WAITING.has(state!))
  const cluster = clusterOf(row && partition, rowsOf(machines).map(readHost), waiting.length)
  return row === undefined ? cluster : { ...cluster, cores: Number(row[4]), freeCores: Number(row[3]) }
}

function readHost([, processors, memory, state]: readonly string[]): Host {
  const cores = Number(processors)
  const memoryBytes = Number(memory) * MIB
  return { cores, freeCores: state === 'Idle' ? cores : 0, memoryBytes, freeMemoryBytes: memoryBytes }
}

function rowsOf(output: string): string[][] {
  const lines = output.split('\n').filter((line) => line.includes('!'))
  return lines.map((line) => line.split('!').map((field) => field.trim()))
}
