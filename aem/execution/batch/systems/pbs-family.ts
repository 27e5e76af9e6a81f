import {
  ON_HOLD,
  type BatchJob,
  type BatchRequest,
  type BatchSystem,
  type Cluster,
  type Command,
} from '../batch-system.ts'
import { clusterOf, type Host } from './hosts.ts'
import { option } from './option.ts'

/** The differences between PBS Pro and Torque, which share an ancestor. */
interface PbsKind extends Pick<BatchSystem, 'detectsOversized'> {
  readonly name: string
  readonly mark: string
  /** Whether `qstat -x` can list finished jobs. */
  readonly hasHistory: boolean
  /** Returns the qsub options for cores, memory, GPUs and time. */
  resourceOptions(request: BatchRequest): string[]
  /** The exit statuses that mean a limit was exceeded. */
  readonly ends: Readonly<Record<string, BatchJob['end']>>
  readHost(attributes: Attributes): Host
}

export type Attributes = Readonly<Record<string, string | undefined>>

export function pbsSystem(kind: PbsKind): BatchSystem {
  const readJobs = (output: string): BatchJob[] => readRecords(output).map((record) => readJob(record, kind.ends))
  return {
    name: kind.name,
    mark: kind.mark,
    programs: ['qsub', 'qselect', 'qstat', 'qdel', 'pbsnodes'],
    variables: ['PBS'],
    ...(kind.detectsOversized && { detectsOversized: true }),
    submit: (request, { partition, account, options }) => ({
      program: 'qsub',
      arguments: [
        ...['-N', request.name, '-o', request.output, '-j', 'oe', '-S', '/bin/sh', '-m', 'n', '-r', 'n'],
        ...kind.resourceOptions(request),
        ...option('-q', partition),
        ...option('-A', account),
        ...options,
        request.script,
      ],
      busyMessage: BUSY,
    }),
    cancel: (ids) => ({ program: 'qdel', arguments: ids }),
    // Job history is off by default, and `qstat -x` then lists nothing, not even the active jobs.
    jobs: listSelected('-u "$(id -un)"', '-f'),
    readJobs,
    ...(kind.hasHistory && { history: { find: (name) => listSelected(`-x -N ${name}`, '-x -f'), read: readJobs } }),
    cluster: [
      { program: 'qstat', arguments: ['-B', '-f'] },
      { program: 'qstat', arguments: ['-Q', '-f'] },
      { program: 'pbsnodes', arguments: ['-a'] },
    ],
    readCluster: (outputs, { partition }) => readCluster(outputs, partition, kind),
    gpus: {
      command: { program: 'pbsnodes', arguments: ['-a'] },
      read: (nodes, partition) =>
        hostsOf(nodes, partition).map((host) => ({
          count: Number(host['resources_available.ngpus'] ?? host['gpus'] ?? 0),
        })),
    },
  }
}

/** Matches a limit on the number of jobs, and a closed queue. A limit on a resource may be too low for the job alone. */
const BUSY = /Maximum number of jobs|would exceed (?!.* on resource ).*limit|Queue is not enabled/

/** Lists the jobs that qselect(1) finds. Skips qstat if there are none, because it would then list all users' jobs. */
function listSelected(selection: string, listing: string): Command {
  const script = `ids=$(qselect ${selection}) || exit; [ -z "$ids" ] || exec qstat ${listing} $ids`
  // A job that qselect found may finish before qstat runs.
  return { program: '/bin/sh', arguments: ['-c', script], goneMessage: /Unknown Job Id|Job has finished/ }
}

/** A job, queue, server or node: a heading such as `Job Id: 17.front`, then one line per attribute. */
interface PbsRecord {
  readonly name: string
  readonly attributes: Attributes
}

function readRecords(output: string): PbsRecord[] {
  // Long values continue on the next line after a tab.
  const texts = output
    .replaceAll('\n\t', '')
    .split(/^(?=\S)/m)
    .filter((text) => text.trim() !== '')
  return texts.map((text) => ({
    name: text.split('\n', 1)[0]!.replace(/^(Job Id|Queue|Server): /, ''),
    attributes: Object.fromEntries([...text.matchAll(/^ +([\w.]+) = (.*)$/gm)].map(([, key, value]) => [key, value])),
  }))
}

function readJob({ name: id, attributes }: PbsRecord, ends: PbsKind['ends']): BatchJob {
  const { Job_Name: name = '', job_state: state = '', comment = '' } = attributes
  const job = { id, name }
  if (WAITING.has(state)) {
    if (IMPOSSIBLE.test(comment)) return { ...job, state: 'queued', reason: comment }
    const waitsFor = state === 'H' ? ON_HOLD : comment.trim()
    return { ...job, state: 'queued', ...(waitsFor && { waitsFor }) }
  }
  if (!ENDED.has(state)) return { ...job, state: 'running' }
  const status = attributes['Exit_status'] ?? attributes['exit_status'] ?? 'unknown'
  const end = ends[status]
  return { ...job, state: 'ended', reason: `exit status ${status}`, ...(end && { end }) }
}

/** The state codes of a waiting job: queued, held, in transit, or waiting for a start time. */
const WAITING: ReadonlySet<string> = new Set(['Q', 'H', 'T', 'W'])
/** The state codes of a finished job: completed (Torque) and finished (PBS Pro). */
const ENDED: ReadonlySet<string> = new Set(['C', 'F'])
/** Matches PBS Pro's comments on a job that requests more than the cluster has, or that it has given up starting. */
const IMPOSSIBLE = /^Can Never Run|too many failed attempts to run/

/** Returns a queue's dedicated nodes if it has any, and otherwise the unassigned nodes. */
function hostsOf(nodes: string, queue: string | undefined): Attributes[] {
  const all = readRecords(nodes).map(({ attributes }) => attributes)
  const own = all.filter((node) => node['queue'] === queue)
  return own.length > 0 ? own : all.filter((node) => node['queue'] === undefined)
}

function readCluster(
  [servers = '', queues = '', nodes = '']: readonly string[],
  partition: string | undefined,
  { readHost }: PbsKind,
): Cluster {
  const wanted = partition ?? readRecords(servers)[0]?.attributes['default_queue']
  const queue = readRecords(queues).find(({ name }) => name === wanted)
  const [, queuedCount = 0] = /Queued:(\d+)/.exec(queue?.attributes['state_count'] ?? '') ?? []
  return clusterOf(queue?.name, hostsOf(nodes, wanted).map(readHost), Number(queuedCount))
}
