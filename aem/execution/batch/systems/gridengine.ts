import { parseXml, type XmlElement } from '@rgrove/parse-xml'
import type { GpuGroup } from '../../../../overlay/index.ts'
import {
  ON_HOLD,
  type BatchJob,
  type BatchRequest,
  type BatchSystem,
  type Cluster,
  type BatchTarget,
} from '../batch-system.ts'
import { bytesOf, mebibytesOf, secondsOf } from './amounts.ts'
import { clusterOf, type Host } from './hosts.ts'
import { option } from './option.ts'

/** Prints the settings of the hosts that have GPUs. qhost finds them, but reports only how many are free. */
const LIST_HOSTS = `hosts=$(qhost -l gpu=0) || exit
for host in $(echo "$hosts" | awk 'NR > 2 && $1 != "global" { print $1 }'); do qconf -se "$host"; done`

/** The adapter for Grid Engine (Sun's 6.2 and its successors). */
export const gridengine: BatchSystem = {
  name: 'gridengine',
  mark: 'qhost',
  programs: ['qsub', 'qstat', 'qacct', 'qdel', 'qhost'],
  variables: ['SGE_'],
  taskVariable: 'SGE_TASK_ID',
  submit: (request, { partition = FIRST_QUEUE, account, options }) => ({
    program: 'qsub',
    arguments: [
      ...['-N', request.name, '-wd', request.directory, '-o', request.output, '-j', 'y', '-S', '/bin/sh'],
      ...['-m', 'n', '-r', 'n'],
      ...resourceOptions(request),
      ...option('-t', request.tasksCount && `1-${request.tasksCount}`),
      ...option('-q', partition),
      ...option('-P', account),
      ...options,
      request.script,
    ],
    // The limits `max_u_jobs` and `max_jobs`.
    busyMessage: /jobs are allowed per (user|cluster)/,
  }),
  cancel: (ids) => ({ program: 'qdel', arguments: ids }),
  // qstat itself expands `$user` to the caller, so no shell may see it.
  jobs: { program: 'qstat', arguments: ['-u', '$user', '-g', 'd', '-xml'] },
  readJobs: (output) => within(parseXml(output).root!, 'job_list').map(readJob),
  history: { find: (name) => ({ program: 'qacct', arguments: ['-j', name] }), read: readAccounts },
  cluster: [
    { program: 'qhost', arguments: ['-q', '-xml'] },
    { program: 'qstat', arguments: ['-u', '*', '-s', 'p'] },
  ],
  readCluster: ([hosts = '', waiting = ''], target) => readCluster(hosts, waiting, target),
  gpus: { command: { program: '/bin/sh', arguments: ['-c', LIST_HOSTS] }, read: readGpus },
}

/** The queue to use if none is configured. Grid Engine has no default queue, but its installer creates this one. */
const FIRST_QUEUE = 'all.q'

/**
 * Returns the resource options. Several cores need a parallel environment from the operator: by convention `smp` for
 * one host and `mpi` for several. Memory uses `mem_free`, because `h_vmem` counts address space, which many programs
 * reserve without using. GPUs and whole hosts need the complexes `gpu` and `exclusive`.
 */
function resourceOptions({ cores, isSpread, memoryBytes = 0, timeMs, gpus, isExclusive }: BatchRequest): string[] {
  const hostBytes = isSpread ? memoryBytes / cores : memoryBytes
  return [
    ...(cores === 1 ? [] : ['-pe', isSpread ? 'mpi' : 'smp', String(cores)]),
    ...option('-l', memoryBytes > 0 && `mem_free=${mebibytesOf(hostBytes)}M`),
    ...option('-l', gpus && `gpu=${gpus.count}`),
    ...option('-l', isExclusive && 'exclusive=true'),
    ...option('-l', timeMs !== undefined && `h_rt=${secondsOf(timeMs)}`),
  ]
}

function readJob(element: XmlElement): BatchJob {
  const [id, name, state, task] = ['JB_job_number', 'JB_name', 'state', 'tasks'].map(
    (field) => within(element, field)[0]?.text ?? '',
  )
  const job = task ? { id: `${id}.${task}`, name: name!, task: Number(task) } : { id: id!, name: name! }
  if (!state!.includes('q')) return { ...job, state: 'running' }
  // A job in an error state stays queued until an operator clears it.
  if (state!.includes('E')) return { ...job, state: 'queued', reason: `state ${state}` }
  return { ...job, state: 'queued', ...(state!.includes('h') && { waitsFor: ON_HOLD }) }
}

/** Parses qacct output (accounting(5)): one `name value` line per field. */
function readAccounts(output: string): BatchJob[] {
  const records = output.split(/^=+$/m).slice(1)
  return records.map((record) => {
    const field = (name: string): string => new RegExp(`^${name} +(.*?) *$`, 'm').exec(record)?.[1] ?? ''
    const [failed, task] = [field('failed'), Number(field('taskid'))]
    const job = { id: field('jobnumber'), name: field('jobname'), ...(task && { task }), state: 'ended' } as const
    if (/^0\b/.test(failed)) return { ...job, reason: `exit status ${field('exit_status')}` }
    return { ...job, reason: failed.replace(/^\d+ *: /, ''), ...(LIMIT.test(failed) && { end: 'timeout' }) }
  })
}

/** Matches the qacct failure code for an exceeded limit: h_rt, h_cpu or h_vmem. roost sets only h_rt. */
const LIMIT = /^37\b/

function readCluster(hosts: string, waiting: string, { partition = FIRST_QUEUE }: BatchTarget): Cluster {
  const found = within(parseXml(hosts).root!, 'host').flatMap((host) => {
    const queue = within(host, 'queue').find(({ attributes }) => attributes['name'] === partition)
    return queue ? [readHost(valuesOf(host, 'hostvalue'), valuesOf(queue, 'queuevalue'))] : []
  })
  // Count the rows after the two header lines. The output does not say which queues they can use.
  const queuedCount = waiting.match(/^ *\d+ /gm)?.length ?? 0
  return clusterOf(found.length > 0 ? partition : undefined, found, queuedCount)
}

function readHost(host: ReadonlyMap<string, string>, queue: ReadonlyMap<string, string>): Host {
  const [cores, used, reserved] = ['slots', 'slots_used', 'slots_resv'].map((name) => Number(queue.get(name) ?? 0))
  const memoryBytes = bytesOf(host.get('mem_total'))
  return {
    cores: cores!,
    // Any state letter means that the queue accepts no new jobs.
    freeCores: queue.get('state_string') ? 0 : Math.max(0, cores! - used! - reserved!),
    memoryBytes,
    freeMemoryBytes: memoryBytes - bytesOf(host.get('mem_used')),
  }
}

function readGpus(output: string): GpuGroup[] {
  const counts = output.replaceAll('\\\n', '').matchAll(/^complex_values.*[\s,]gpu=(\d+)/gm)
  return Array.from(counts, ([, count]) => ({ count: Number(count) }))
}

function valuesOf(element: XmlElement, name: string): ReadonlyMap<string, string> {
  return new Map(within(element, name).map(({ attributes, text }) => [attributes['name']!, text]))
}

/** Finds the elements with this name at any depth. */
function within(element: XmlElement, name: string): XmlElement[] {
  const children = element.children.filter((child): child is XmlElement => child.type === 'element')
  return children.flatMap((child) => (child.name === name ? [child] : within(child, name)))
}
