import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { printableLine } from '../../../lib/terminal/index.ts'
import { ELEMENTS_COUNT_MAX, expandHostList } from '../../protocol/index.ts'
import { CLUSTER_NAME, optionsIn, showHosts, SLURM_VERSION, usageError } from '../../slurm/index.ts'
import { fetchNode, sendJobAction } from '../../client/index.ts'
import { userName } from '../invocation.ts'
import type { JobRow } from './job-row.ts'
import { actOnJobs, invalidJob, mapBatches, MIN_JOB_AGE_MS, selectJobs } from './job-selection.ts'
import { listPartitions, type Partition, type SlurmNode } from './nodes.ts'
import { longDuration, memoryText, timestamp } from './text.ts'
import { printLines, type Tool } from './tool.ts'

const ACTIONS = ['hold', 'release', 'requeue', 'suspend', 'resume'] as const
const USAGE = `show job|node|partition|config|hostnames|hostlist [NAME], ${ACTIONS.join('|')} JOB..., update JobId=JOB FIELD=VALUE..., or ping`

/** The lines of `KEY=VALUE` pairs that describe one object. Unknown values are left out. */
type Entry = readonly Readonly<Record<string, string | number | undefined>>[]

export const scontrol: Tool = {
  program: 'scontrol',
  operands: USAGE,
  options: optionsIn('all/a details/d help/h local oneliner/o quiet/Q'),
  async run(context, { options, operands }) {
    const [verb = '', ...words] = operands
    const action = ACTIONS.find((name) => name === verb.toLowerCase().replace('uhold', 'hold'))
    if (action && words.length > 0)
      return act(
        context,
        action,
        words.map((word) => word.replace(/^job(id)?=/i, '')),
      )
    if (verb.toLowerCase() === 'update') return (await import('./update.ts')).updateJobs(context, words)
    if (verb === 'ping')
      return printLines(context, [
        `Slurmctld(primary) at ${(await fetchNode(context, await context.node())).name} is UP`,
      ])
    const [entity = '', name] = verb.toLowerCase() === 'show' ? words.flatMap((word) => word.split('=')) : []
    const subject = entity.toLowerCase()
    const lines = /^conf(ig)?$/.test(subject)
      ? configuration()
      : showHosts(subject, name ?? process.env['SLURM_JOB_NODELIST'] ?? '')
    if (lines) return printLines(context, lines)
    const entries = await entriesOf(context, subject, name)
    if (!entries) throw usageError(`\`${['scontrol', ...operands].join(' ')}\` is not available; use ${USAGE}`)
    printEntries(context, entries, options.has('oneliner'))
  },
}

function act(context: CommandContext, action: (typeof ACTIONS)[number], ids: readonly string[]): Promise<void> {
  return actOnJobs(context, { ids, arrays: 'whole' }, async ({ id, number, hasEnded }) => {
    if (!hasEnded) return sendJobAction(context, action, { id })
    throw new RoostError('CONFLICT', `job ${number} has already finished`, {
      hint: `run it again with \`roost rerun ${number}\``,
    })
  })
}

function printEntries({ output }: CommandContext, entries: readonly Entry[], isOneLine: boolean): void {
  output.document({ rows: entries.map((entry) => Object.assign({}, ...entry)) })
  for (const entry of entries) {
    const lines = entry
      .map((pairs) =>
        Object.entries(pairs)
          .flatMap(([key, value]) => (value === undefined ? [] : printableLine(`${key}=${value}`)))
          .join(' '),
      )
      .filter(Boolean)
    output.line(isOneLine ? lines.join(' ') : `${lines.join('\n   ')}\n`)
  }
}

function configuration(): string[] {
  const settings = {
    ClusterName: CLUSTER_NAME,
    JobRequeue: 1,
    KillWait: '30 sec',
    MaxArraySize: ELEMENTS_COUNT_MAX,
    MinJobAge: `${MIN_JOB_AGE_MS / 1_000} sec`,
    SchedulerType: 'sched/backfill',
    SelectType: 'select/cons_tres',
    SLURM_VERSION,
  }
  return [
    `Configuration data as of ${timestamp(Date.now())}`,
    ...Object.entries(settings).map(([key, value]) => `${key.padEnd(23)} = ${value}`),
  ]
}

async function entriesOf(
  context: CommandContext,
  subject: string,
  name: string | undefined,
): Promise<Entry[] | undefined> {
  if (/^job(s|id)?$/.test(subject)) {
    const { rows, unknown } = await selectJobs(
      context,
      name === undefined ? { endedSinceMs: Date.now() - MIN_JOB_AGE_MS } : { ids: [name] },
    )
    if (unknown.length > 0) throw invalidJob(unknown.join(','))
    if (rows.length === 0) context.output.line('No jobs in the system')
    return mapBatches(rows, jobEntry)
  }
  if (/^part(itions?)?$/.test(subject)) return (await listPartitions(context, name?.split(','))).map(partitionEntry)
  if (!/^nodes?$/.test(subject)) return undefined
  const partitions = await listPartitions(context)
  const nodes = partitions[0]?.nodes ?? []
  if (name === undefined) return nodes.map((node) => nodeEntry(node, partitions))
  return expandHostList(name).map((wanted) => {
    const node = nodes.find((one) => one.name === wanted)
    if (!node) throw usageError(`Node ${wanted} not found; see sinfo -N`)
    return nodeEntry(node, partitions)
  })
}

async function jobEntry(row: JobRow): Promise<Entry> {
  const [indexes, request, description, nodes, times] = await Promise.all([
    row.indexes(),
    row.request(),
    row.description(),
    row.nodes(),
    row.times(),
  ])
  return [
    { JobId: row.number, ArrayJobId: indexes && row.arrayNumber, ArrayTaskId: indexes, JobName: row.listed.name },
    { UserId: row.user === userName() ? `${row.user}(${process.getuid?.()})` : row.user },
    { Account: CLUSTER_NAME, QOS: 'normal' },
    { JobState: await row.state(), Reason: await row.reason() },
    { Restarts: Math.max(0, (await row.job()).attempt - 1), ExitCode: await row.exitCode() },
    { RunTime: longDuration(times.elapsedMs), TimeLimit: await row.timeLimit(longDuration) },
    { SubmitTime: timestamp(row.listed.submittedAtMs) },
    { StartTime: timestamp(await row.startMs()), EndTime: timestamp(times.endMs) },
    { Partition: row.partition },
    { NodeList: nodes.join(',') },
    { BatchHost: nodes[0] },
    {
      NumNodes: await row.nodesCount(),
      NumCPUs: request?.cpus,
      NumTasks: request?.tasks,
      'CPUs/Task': description && (description.tasks?.cores ?? 1),
    },
    { MinMemoryNode: request && memoryText(request.memoryBytes) },
    { WorkDir: await row.workDir() },
    { Comment: row.listed.labels['comment'] },
    { RoostId: row.id },
  ]
}

function partitionEntry({ nodes, defaultTimeMs, maxTimeMs, ...queue }: Partition): Entry {
  return [
    { PartitionName: queue.name },
    { Default: queue.name === CLUSTER_NAME ? 'YES' : 'NO', PriorityTier: queue.priority },
    {
      DefaultTime: defaultTimeMs ? longDuration(defaultTimeMs) : 'NONE',
      MaxTime: maxTimeMs ? longDuration(maxTimeMs) : 'UNLIMITED',
      MaxNodes: queue.maxNodes,
      MaxCPUsPerNode: queue.maxCores,
      MaxMemPerNode: queue.maxMemoryBytes && Math.floor(queue.maxMemoryBytes / 2 ** 20),
    },
    { Nodes: nodes.map(({ name }) => name).join(',') },
    { State: 'UP', TotalCPUs: nodes.reduce((sum, { cpus }) => sum + cpus, 0), TotalNodes: nodes.length },
  ]
}

function nodeEntry(node: SlurmNode, partitions: readonly Partition[]): Entry {
  return [
    { NodeName: node.name },
    { CPUAlloc: node.allocatedCpus, CPUTot: node.cpus, CPULoad: node.load.toFixed(2) },
    { AvailableFeatures: node.features },
    { Gres: node.gres },
    { RealMemory: node.memoryMib, FreeMem: node.freeMemoryMib },
    { State: node.state.toUpperCase(), TmpDisk: node.diskMib },
    { Partitions: partitions.flatMap(({ name, nodes }) => (nodes.includes(node) ? name : [])).join(',') },
  ]
}
