import { groupGpus, type GpuGroup } from '../../../../overlay/index.ts'
import { ON_HOLD, type BatchJob, type BatchRequest, type BatchSystem, type Cluster } from '../batch-system.ts'
import { bytesOf, mebibytesOf, minutesOf } from './amounts.ts'
import { clusterOf, type Host } from './hosts.ts'
import { option } from './option.ts'

/** The message for an empty list. On some installations the command then fails. */
const NOTHING = /^No .*(found|defined)/

/** The adapter for IBM Spectrum LSF 10.1.0.9 and later, which lists finished jobs for an hour. */
export const lsf: BatchSystem = {
  name: 'lsf',
  mark: 'bsub',
  programs: ['bsub', 'bjobs', 'bkill', 'bqueues', 'bmgroup', 'bhosts', 'lshosts', 'lsload'],
  variables: ['LSF_', 'LSB_', 'EGO_'],
  signalsAllProcesses: true,
  submit: (request, { partition, account, options }) => ({
    program: 'bsub',
    arguments: [
      ...['-J', request.name, '-cwd', request.directory, '-o', request.output, '-rn'],
      ...resourceOptions(request),
      ...option('-q', partition),
      ...option('-P', account),
      ...options,
      request.script,
    ],
    busyMessage: /Pending job threshold reached|Queue has been closed/,
    // bsub would otherwise wait for room by itself, and hold up all other commands.
    env: { LSB_NTRIES: '1' },
  }),
  cancel: (ids) => ({ program: 'bkill', arguments: ids }),
  jobs: {
    program: 'bjobs',
    arguments: ['-a', '-json', '-o', 'jobid stat job_name exit_reason'],
    emptyMessage: NOTHING,
  },
  readJobs: (output) => recordsOf(output).map(readJob),
  cluster: [
    { program: 'bqueues', arguments: ['-l'] },
    { program: 'bmgroup', arguments: ['-w', '-r'], emptyMessage: NOTHING },
    { program: 'bhosts', arguments: ['-X', '-json', '-o', 'host_name status max njobs'] },
    { program: 'lshosts', arguments: ['-w'] },
    { program: 'lsload', arguments: ['-w', '-I', 'mem'] },
  ],
  readCluster: (outputs, { partition }) => readCluster(outputs, partition),
  gpus: { command: { program: 'lshosts', arguments: ['-gpu', '-w'] }, read: readGpus },
}

function resourceOptions({ cores, isSpread, memoryBytes = 0, timeMs, gpus, isExclusive }: BatchRequest): string[] {
  const memory = isSpread ? `${mebibytesOf(memoryBytes / cores)}MB/task` : `${mebibytesOf(memoryBytes)}MB/host`
  return [
    ...option('-n', String(cores)),
    ...option('-R', !isSpread && 'span[hosts=1]'),
    // -R reserves the memory, and -M enforces the limit.
    ...option('-R', memoryBytes > 0 && `rusage[mem=${memory}]`),
    ...option('-M', memoryBytes > 0 && `${mebibytesOf(memoryBytes)}MB!`),
    ...option('-gpu', gpus && gpuRequirement(gpus)),
    ...(isExclusive ? ['-x'] : []),
    ...option('-W', timeMs !== undefined && String(minutesOf(timeMs))),
  ]
}

function gpuRequirement({ count, model, memoryBytes }: GpuGroup): string {
  const parts = [
    `num=${count}`,
    'j_exclusive=yes',
    model && `gmodel=${model}`,
    memoryBytes && `gmem=${mebibytesOf(memoryBytes)}M`,
  ]
  return parts.filter(Boolean).join(':')
}

/** Parses a table with a row per GPU: host, index and model. Only a host's first row has its name. */
function readGpus(output: string): GpuGroup[] {
  return output
    .split(/^(?=\S)/m)
    .flatMap((host) => groupGpus(Array.from(host.matchAll(/^\S* +\d+ +(\S+)/gm), ([, model = '']) => ({ model }))))
}

type Fields = Readonly<Record<string, string>>

/** Parses JSON output. For an empty list LSF prints a plain message instead. */
function recordsOf(output: string): readonly Fields[] {
  return output.startsWith('{') ? (JSON.parse(output) as { RECORDS: Fields[] }).RECORDS : []
}

function readJob({ JOBID: id = '', JOB_NAME: name = '', STAT: state = '', EXIT_REASON: reason }: Fields): BatchJob {
  const job = { id, name }
  if (WAITING.has(state)) return { ...job, state: 'queued', ...(state === 'PSUSP' && { waitsFor: ON_HOLD }) }
  if (!ENDED.has(state)) return { ...job, state: 'running' }
  const end = ENDS[reason?.split(':')[0] ?? '']
  return { ...job, state: 'ended', reason: reason || state, ...(end && { end }) }
}

const WAITING: ReadonlySet<string> = new Set(['PEND', 'PSUSP', 'WAIT', 'PROV'])
/** `ZOMBI` is a job that was killed while its host was unreachable. It stays listed until the host returns. */
const ENDED: ReadonlySet<string> = new Set(['DONE', 'EXIT', 'ZOMBI'])

/** The termination reasons that mean a limit was exceeded. */
const ENDS: Readonly<Record<string, BatchJob['end']>> = {
  TERM_RUNLIMIT: 'timeout',
  TERM_CPULIMIT: 'timeout',
  TERM_DEADLINE: 'timeout',
  TERM_MEMLIMIT: 'oom',
  TERM_SWAP: 'oom',
}

function readCluster(
  [queues = '', groups = '', hosts = '', sizes = '', loads = '']: readonly string[],
  wanted: string | undefined,
): Cluster {
  const isWanted = (name: string, description: string): boolean =>
    wanted === undefined ? /This is (the|one of the) default queues?\.$/.test(description) : name === wanted
  const queue = queues.split(/^QUEUE: /m).find((text) => isWanted(...(text.split('\n') as [string, string])))
  if (queue === undefined) return clusterOf(undefined, [], 0)
  const members = membersOf(queue, groups)
  const totals = new Map(rowsOf(sizes).map((row) => [row['HOST_NAME'], row]))
  const free = new Map(rowsOf(loads).map((row) => [row['HOST_NAME'], row['mem']]))
  const found = recordsOf(hosts).filter(({ HOST_NAME: name }) => members === undefined || members.has(name!))
  const [counts] = rowsOf(queue.slice(queue.indexOf('PRIO ')))
  return clusterOf(
    queue.split('\n', 1)[0],
    found.map((host) => readHost(host, totals.get(host['HOST_NAME']), free.get(host['HOST_NAME']))),
    Number(counts?.['PEND'] ?? 0),
  )
}

function readHost({ STATUS: status, MAX: most, NJOBS: taken }: Fields, total: Fields = {}, free = ''): Host {
  // A host without a slot limit has one slot per processor.
  const cores = Number(most === '-' ? total['ncpus'] : most) || 0
  return {
    cores,
    freeCores: status === 'ok' ? Math.max(0, cores - Number(taken)) : 0,
    memoryBytes: bytesOf(total['maxmem']),
    freeMemoryBytes: bytesOf(free),
  }
}

/** Returns a queue's hosts, or undefined for all hosts. `HOSTS: c01 gpu/+2` names a host and a preferred group. */
function membersOf(queue: string, groups: string): ReadonlySet<string> | undefined {
  const names = /^HOSTS: +(.*)$/m.exec(queue)?.[1]?.trim().split(/ +/) ?? ['all']
  if (names.includes('all')) return undefined
  const hostsOf = new Map(groups.split('\n').map((line) => [line.split(/ +/)[0], line.trim().split(/ +/).slice(1)]))
  return new Set(
    names.flatMap((name) => {
      const [plain] = name.split(/[/+]/)
      return hostsOf.get(plain) ?? [plain!]
    }),
  )
}

/** Parses a table into rows keyed by column heading. */
function rowsOf(table: string): Fields[] {
  const [headings = [], ...rows] = table.split('\n').map((line) => line.trim().split(/ +/))
  return rows.map((row) => Object.fromEntries(headings.map((heading, index) => [heading, row[index] ?? ''])))
}
