import { parseTimeMs } from '../../../lib/terminal/index.ts'
import { CLUSTER_NAME, optionsIn, usageError, type Arguments } from '../../slurm/index.ts'
import { userName } from '../invocation.ts'
import { columnsOf, printColumns, type ListFields } from './field-list.ts'
import type { JobRow } from './job-row.ts'
import { filtersOf, mapBatches, selectJobs } from './job-selection.ts'
import type { Read } from './percent-format.ts'
import { parseStates } from './states.ts'
import { cpuDuration, longDuration, memoryText, timestamp } from './text.ts'
import { listOf, printLines, type Tool } from './tool.ts'

const DEFAULT_FORMAT = 'JobID,JobName,Partition,Account,AllocCPUS,State,ExitCode'
const BRIEF_FORMAT = 'JobID,State,ExitCode'

/** A job, or its batch step. roost measures a unit as a whole, so that step includes the work of srun. */
interface Line {
  readonly row: JobRow
  readonly isStep: boolean
}

export const sacct: Tool = {
  program: 'sacct',
  options:
    optionsIn(`accounts/A= allclusters/L allocations/X allusers/a array brief/b delimiter= endtime/E= fields= format/o=
    help/h helpformat/e jobs/j= local name= nodelist/N= noheader/n parsable/p parsable2/P partition/r= starttime/S= state/s=
    uid= users/u=`),
  async run(context, args) {
    const { options } = args
    if (options.has('helpformat')) return printLines(context, Object.keys(FIELDS))
    const fallback = options.has('brief') ? BRIEF_FORMAT : process.env['SACCT_FORMAT'] || DEFAULT_FORMAT
    const names = listOf(args, 'format', 'fields') ?? fallback.split(',')
    const namesElements = isSnakemakeQuery(args, names)
    const columns = columnsOf(names, namesElements ? { ...FIELDS, JobIDRaw: FIELDS['JobID']! } : FIELDS)
    const [ids, states, filters] = [listOf(args, 'jobs'), listOf(args, 'state'), filtersOf(args)]
    const sinceMs = timeOf(args, 'starttime') ?? (ids ? 0 : new Date().setHours(0, 0, 0, 0))
    // The controller's clock may be ahead of this one.
    const untilMs = options.get('endtime') === 'now' ? Infinity : (timeOf(args, 'endtime') ?? Infinity)
    const { rows } = await selectJobs(context, {
      ...filters,
      ids: ids?.map((id) => id.replace(/\.\w+$/, '')),
      users: options.has('allusers') ? undefined : (filters.users ?? (ids ? undefined : [userName()])),
      states: states && parseStates(states),
      endedSinceMs: sinceMs,
      arrays: options.has('array') || namesElements ? 'expanded' : undefined,
    })
    const inPeriod = rows.filter(
      ({ listed: { submittedAtMs, endedAtMs = Infinity } }) => submittedAtMs <= untilMs && endedAtMs >= sinceMs,
    )
    const isStepsOnly = ids?.every((id) => id.endsWith('.batch')) && !options.has('allocations')
    const lines = await mapBatches(inPeriod, async (row) => [
      ...(isStepsOnly ? [] : [{ row, isStep: false }]),
      ...(!options.has('allocations') && (await row.times()).startMs ? [{ row, isStep: true }] : []),
    ])
    await printColumns(context, args, columns, lines.flat())
  },
}

/**
 * Recognises the status query of Snakemake's Slurm executor. It asks for `JobIDRaw`, but looks for `ARRAY_INDEX`. On Slurm
 * it falls back to the array's number, which belongs to the last element, and takes that one's state for all.
 */
function isSnakemakeQuery({ options }: Arguments, names: readonly string[]): boolean {
  return options.has('allocations') && options.has('name') && names.join().toLowerCase() === 'jobidraw,state'
}

function timeOf({ options }: Arguments, name: string): number | undefined {
  const text = options.get(name)
  if (text === undefined) return undefined
  // A time of day is today's, and a date without a year is this year's; sbatch would take their next occurrence.
  const dated = /^(\d\d?:|midnight|noon)/i.test(text)
    ? `today ${text}`
    : text.replace(/^\d\d[/.]?\d\d(?=$|-\d\d:)/, `$&/${new Date().getFullYear() % 100}`)
  const timeMs = parseTimeMs(dated, Date.now())
  if (timeMs === undefined) throw usageError(`--${name}=${text}: expected a time such as 2027-01-31T16:00 or now-2days`)
  return timeMs
}

const ofBoth =
  (read: Read<JobRow>): Read<Line> =>
  ({ row }) =>
    read(row)
const ofJob =
  (read: Read<JobRow>): Read<Line> =>
  ({ row, isStep }) =>
    isStep ? '' : read(row)
const ofStep =
  (read: Read<JobRow>): Read<Line> =>
  ({ row, isStep }) =>
    isStep ? read(row) : ''
const cpus = ofBoth(async (row) => (await row.request())?.cpus)

const FIELDS: ListFields<Line> = {
  Account: [10, () => CLUSTER_NAME],
  AllocCPUS: [10, cpus],
  Cluster: [10, () => CLUSTER_NAME],
  Comment: [14, ofJob((row) => row.listed.labels['comment'])],
  CPUTime: [10, ofBoth((row) => allocatedTime(row, longDuration))],
  CPUTimeRAW: [10, ofBoth((row) => allocatedTime(row, (ms) => String(ms / 1_000)))],
  DerivedExitCode: [15, ofJob(async (row) => ((await wasStopped(row)) ? '0:0' : row.exitCode()))],
  Elapsed: [10, async ({ row }) => longDuration((await row.times()).elapsedMs)],
  ElapsedRaw: [10, async ({ row }) => Math.floor((await row.times()).elapsedMs / 1_000)],
  End: [19, async ({ row }) => timestamp((await row.times()).endMs)],
  ExitCode: [8, async ({ row, isStep }) => (!isStep && (await wasStopped(row)) ? '0:0' : row.exitCode())],
  JobID: [-12, async ({ row, isStep }) => `${await row.label()}${isStep ? '.batch' : ''}`],
  JobIDRaw: [-12, ({ row, isStep }) => `${row.number}${isStep ? '.batch' : ''}`],
  JobName: [10, ({ row, isStep }) => (isStep ? 'batch' : row.listed.name)],
  MaxRSS: [10, ofStep(peakMemory)],
  NCPUS: [10, cpus],
  NNodes: [8, ({ row }) => row.nodesCount()],
  NodeList: [15, async ({ row }) => (await row.nodes()).join(',') || 'None assigned'],
  NTasks: [8, ofStep(() => 1)],
  Partition: [10, ofJob((row) => row.partition)],
  QOS: [10, ofJob(() => 'normal')],
  Reason: [22, ofJob((row) => (row.isPending ? row.reason() : 'None'))],
  ReqCPUS: [8, cpus],
  ReqMem: [10, ofJob(requestedMemory)],
  Start: [19, async ({ row }) => timestamp((await row.times()).startMs)],
  State: [10, async ({ row, isStep }) => (isStep && (await wasStopped(row)) ? 'CANCELLED' : row.state())],
  Submit: [19, ({ row }) => timestamp(row.listed.submittedAtMs)],
  SystemCPU: [10, cpuTime('systemMs')],
  Timelimit: [10, ofJob((row) => row.timeLimit(longDuration))],
  TotalCPU: [10, cpuTime('userMs', 'systemMs')],
  User: [9, ofJob((row) => row.user)],
  UserCPU: [10, cpuTime('userMs')],
  WorkDir: [20, ofJob((row) => row.workDir())],
}

async function wasStopped(row: JobRow): Promise<boolean> {
  return ['CANCELLED', 'TIMEOUT'].includes(await row.state())
}

async function allocatedTime(row: JobRow, format: (ms: number) => string): Promise<string | undefined> {
  const [request, { elapsedMs }] = await Promise.all([row.request(), row.times()])
  return request && format(request.cpus * (elapsedMs - (elapsedMs % 1_000)))
}

async function requestedMemory(row: JobRow): Promise<string | undefined> {
  const request = await row.request()
  return request && memoryText(request.memoryBytes * (await row.nodesCount()))
}

async function peakMemory(row: JobRow): Promise<string | undefined> {
  const peaks = (await row.job()).units.flatMap(({ usage }) => usage?.memoryBytes ?? [])
  return peaks.length > 0 ? `${Math.ceil(Math.max(...peaks) / 1024)}K` : undefined
}

function cpuTime(...kinds: ('userMs' | 'systemMs')[]): Read<Line> {
  return async ({ row }) => {
    const times = (await row.job()).units.flatMap(({ usage }) => kinds.map((kind) => usage?.[kind] ?? 0))
    return cpuDuration(times.reduce((sum, ms) => sum + ms, 0))
  }
}
