import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError, loadMemberNames } from '../../../overlay/index.ts'
import { FORMAT_NAMES, GROUPINGS } from '../../accounting/index.ts'
import type { UsageSums } from '../../service/index.ts'
import {
  fetchNode,
  jobName,
  loadNodeNamer,
  reportEmpty,
  requestJson,
  requireCoverage,
  shortId,
} from '../../client/index.ts'
import {
  chooseFormat,
  durationText,
  outputAs,
  type FormatFlags,
  linesOf,
  pastMs,
  sizeText,
  writeExport,
} from '../../../lib/terminal/index.ts'
import { userIdOf } from '../job-filters.ts'

export interface UsageOptions extends FormatFlags {
  readonly by?: string
  readonly member?: string
  readonly job?: string
  readonly node?: string
  readonly since?: string
  readonly until?: string
  readonly records?: string
}

/** `roost usage`: reports the resources used by finished units, as totals or as individual records. */
export async function usage(given: CommandContext, options: UsageOptions): Promise<void> {
  if (options.records !== undefined && (options.csv || options.format !== undefined))
    throw new RoostError('USAGE', '--csv and --format apply to totals, not to --records', { hint: 'use --records csv' })
  const format = chooseFormat(given.output, options)
  const context = format === 'table' ? given : { ...given, output: outputAs(given.output, format) }
  const { output } = context
  const query = await queryOf(context, options)
  if (options.records !== undefined)
    return writeRecords(context, oneOf('--records', options.records, FORMAT_NAMES), query)
  const by = oneOf('--by', options.by === 'member' ? 'user' : (options.by ?? 'user'), GROUPINGS)
  const sums = await requestJson<UsageSums>(context, `/usage?by=${by}&${query}`)
  output.document(sums)
  const show = format === 'csv' ? showExact : showRounded
  if (sums.totals.length === 0 && format !== 'csv') reportEmpty(context, sums, 'no matching units have finished')
  else if (by === 'user') show(context, by, sums.totals, (await loadMemberNames(context)).short)
  else show(context, by, sums.totals, by === 'node' ? await loadNodeNamer(context) : shortId)
  requireCoverage(context, sums, 'the usage report')
}

async function queryOf(
  context: CommandContext,
  { member, job, node, since, until }: UsageOptions,
): Promise<URLSearchParams> {
  const query = new URLSearchParams()
  if (member !== undefined) query.set('user', await userIdOf(context, member))
  if (job !== undefined) query.set('job', decodeURIComponent(jobName(context, job)))
  if (node !== undefined) query.set('node', (await fetchNode(context, node)).id)
  if (since !== undefined) query.set('fromMs', String(pastMs('--since', since)))
  if (until !== undefined) query.set('untilMs', String(pastMs('--until', until)))
  return query
}

function oneOf(option: string, value: string, known: readonly string[]): string {
  if (known.includes(value)) return value
  throw new RoostError('USAGE', `${option} ${value}: unknown value`, { hint: `use one of ${known.join(', ')}` })
}

async function writeRecords(context: CommandContext, format: string, query: URLSearchParams): Promise<void> {
  const { output } = context
  if (output.json && format !== 'json')
    throw new RoostError('USAGE', `--records ${format} cannot be combined with --json`, {
      hint: 'remove --json, or use --records json',
    })
  const response = await context.fetch(`http://roost/aem/usage/records?format=${format}&${query}`)
  for await (const line of linesOf(response.body))
    if (output.json) output.record(JSON.parse(line))
    else writeExport(output, `${line}\n`)
  const ids = (response.headers.get('roost-unreached') ?? '').split(',').filter((id) => id !== '')
  const unreached = await Promise.all(
    ids.map(async (node) => ({ node, name: await nodeName(context, node), reason: 'it did not answer' })),
  )
  requireCoverage(context, { unreached, isDegraded: response.headers.has('roost-degraded') }, 'the usage report')
}

const EXACT_COLUMNS = [
  'jobsCount',
  'unitsCount',
  'failedCount',
  'coreMs',
  'gpuMs',
  'cpuMs',
  'memoryBytes',
  'readBytes',
  'writtenBytes',
] as const

/** Prints the totals for a spreadsheet, with the names and units that they have in JSON. */
function showExact(
  { output }: CommandContext,
  by: string,
  totals: UsageSums['totals'],
  nameOf: (id: string) => string,
): void {
  const rows = totals.map((total) => ({
    [by]: total.key,
    name: total.name ?? (by === 'user' || by === 'node' ? nameOf(total.key) : ''),
    ...Object.fromEntries(EXACT_COLUMNS.map((column) => [column, total[column] ?? 0])),
  }))
  output.table(rows, [by, 'name', ...EXACT_COLUMNS])
}

function showRounded(
  { output }: CommandContext,
  by: string,
  totals: UsageSums['totals'],
  nameOf: (id: string) => string,
): void {
  const rows = totals.map((total) => ({
    [by]: by === 'day' || by === 'month' ? total.key : nameOf(total.key),
    name: total.name ?? '',
    jobs: total.jobsCount,
    units: total.unitsCount,
    failed: total.failedCount,
    'core time': billedText(total.coreMs),
    'gpu time': billedText(total.gpuMs ?? 0),
    'cpu time': billedText(total.cpuMs),
    used: total.coreMs === 0 ? '' : `${Math.round((100 * total.cpuMs) / total.coreMs)} %`,
    memory: sizeText(total.memoryBytes),
    read: sizeText(total.readBytes),
    written: sizeText(total.writtenBytes),
  }))
  const names = by === 'job' ? ['name'] : ['jobs']
  const gpus = totals.some(({ gpuMs }) => gpuMs) ? ['gpu time'] : []
  const sums = ['units', 'failed', ...gpus, 'core time', 'cpu time', 'used', 'memory', 'read', 'written']
  output.table(rows, [by, ...names, ...sums])
}

/** Formats a duration with hours as the largest unit, because usage is billed in hours: `117 h 3 min`. */
function billedText(ms: number): string {
  const minutes = Math.round(ms / 60_000)
  return minutes < 24 * 60 ? durationText(ms) : `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}

/** Returns a node's name, or its short id if the daemon no longer knows the node. */
function nodeName(context: CommandContext, id: string): Promise<string> {
  return fetchNode(context, id).then(
    ({ name }) => name,
    () => shortId(id),
  )
}
