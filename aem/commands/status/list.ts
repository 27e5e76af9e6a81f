import { basename } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { JobList, JobSummary } from '../../service/index.ts'
import {
  pause,
  reportEmpty,
  requestJson,
  requireCoverage,
  shortId,
  warnUnreached,
  loadNames,
  type Names,
} from '../../client/index.ts'
import { inLocalTime, durationFlagMs, agoText, durationText, fitTable, loadGrids } from '../../../lib/terminal/index.ts'
import { jobQueryOf, type JobFilters } from '../job-filters.ts'
import { currentProject, isOfProject, runText, withRuns, type Runs } from '../own-runs.ts'
import { expiryNotice, fetchText } from './result-status.ts'
import { Screen } from './screen.ts'
import { forViewing } from '../arguments.ts'

export interface ListOptions extends JobFilters {
  readonly watch?: true
  readonly every?: string
  readonly grids?: string
}

/** The default interval of `--watch`. Each refresh queries every node that has jobs. */
const WATCH_MS = 2_000
/** How the table gives way on a narrow terminal. */
const FITTING = {
  elastic: { command: 28, reason: 24 },
  optional: ['name', 'units', 'parent', 'queue', 'exit', 'user', 'branch', 'node', 'submitted', 'folder', 'start'],
}

/** `roost ps`: lists the jobs of all reachable nodes, newest first. */
export async function list(context: CommandContext, options: ListOptions): Promise<void> {
  const query = await jobQueryOf(context, options)
  for (const extra of ['estimates', 'placedOn']) query.set(extra, 'true')
  if (options.watch || options.every !== undefined) return watchList(context, query, options)
  const [reply, names] = await Promise.all([fetchList(context, query), loadNames(context)])
  context.output.document(reply)
  showList(context, reply, names, options)
  requireCoverage(context, reply, 'the job list')
}

/** `roost ps --grids NAMES`: lists the jobs of several grids in one table. */
export async function listGrids(context: CommandContext, names: string, options: ListOptions): Promise<void> {
  if (options.watch || options.every !== undefined)
    throw new RoostError('USAGE', '--watch follows one grid', { hint: `use \`watch roost ps --grids ${names}\`` })
  const { listAcrossGrids, selectGrids } = await loadGrids()
  await listAcrossGrids(context, await selectGrids(context, names), 'jobs', async (grid) =>
    list(await forViewing(grid), options),
  )
}

/** Refreshes the job list until interrupted. If output is not a terminal, prints only the changes. */
async function watchList(context: CommandContext, query: URLSearchParams, options: ListOptions): Promise<void> {
  const everyMs = options.every === undefined ? WATCH_MS : durationFlagMs('--every', options.every, '1s', '1d')
  const screen = new Screen(context.output)
  let before: ReadonlyMap<string, string> | undefined
  let gapsBefore = '[]'
  const runs: Runs = new Map()
  for (;;) {
    const [reply, names] = await Promise.all([fetchList(context, query, runs), loadNames(context)])
    const gaps = JSON.stringify(reply.unreached)
    // A job that is missing from a degraded list may still exist, so it keeps its last known state.
    const now = new Map(reply.isDegraded ? before : undefined)
    for (const job of reply.jobs) now.set(job.id, `${job.status}: ${job.reason}`)
    const changed = reply.jobs.filter((job) => before?.get(job.id) !== now.get(job.id))
    const gone = [...(before?.keys() ?? [])].filter((id) => !now.has(id))
    if (before === undefined || changed.length > 0 || gone.length > 0 || gaps !== gapsBefore)
      context.output.record(reply)
    if (screen.isTerminal || before === undefined) {
      screen.begin()
      showList(context, reply, names, options)
    } else {
      if (changed.length > 0) screen.begin()
      if (changed.length > 0) show(context, changed, names)
      for (const id of gone) context.output.line(`${shortId(id)} is no longer listed`)
    }
    if (screen.isTerminal || gaps !== gapsBefore) warnUnreached(context, reply)
    gapsBefore = gaps
    before = now
    await pause(everyMs, context.signal)
  }
}

async function fetchList(context: CommandContext, query: URLSearchParams, runs?: Runs): Promise<JobList> {
  return withRuns(context, await requestJson<JobList>(context, `/jobs?${query}`), runs)
}

/** Prints a table, with the runs of the current project first. */
function show(context: CommandContext, listed: readonly JobSummary[], names: Names): void {
  const project = listed.some(({ run }) => run?.directory) ? currentProject(context) : undefined
  const rankOf = ({ run }: JobSummary): number => Number(project === undefined || !isOfProject(run?.directory, project))
  const jobs = listed.toSorted((one, other) => rankOf(one) - rankOf(other))
  const width = process.stdout.isTTY ? process.stdout.columns : 0
  const rows = jobs.map((job) => ({
    id: shortId(job.id),
    name: job.name,
    state: job.status,
    queue: job.queue ?? '',
    units: job.unitsCount,
    exit: job.exitCode ?? '',
    submitted: agoText(job.submittedAtMs),
    node: nodeText(job, names),
    start: startText(job),
    user: names.members.short(job.owner),
    results: fetchText(job),
    folder: basename(job.run?.directory ?? ''),
    branch: job.run?.branch ?? '',
    command: job.run ? runText(job.run) : width ? job.name : '',
    parent: job.parent ? shortId(job.parent) : '',
    reason: width && job.state === 'done' && !job.expiresAtMs ? '' : inLocalTime(reasonText(job)),
  }))
  const columns = [
    'id',
    'name',
    ...(jobs.some(({ queue }) => queue) ? ['queue'] : []),
    'state',
    'units',
    'exit',
    'submitted',
    ...(jobs.some(({ estimate }) => estimate) ? ['start'] : []),
    ...(names.members.count > 1 ? ['user'] : []),
    ...(jobs.some(({ parent }) => parent) ? ['parent'] : []),
    'node',
    ...(jobs.some(fetchText) ? ['results'] : []),
    ...(jobs.some(({ run }) => run?.directory) ? ['folder'] : []),
    ...(jobs.some(({ run }) => run?.branch) ? ['branch'] : []),
    ...(jobs.some(({ run }) => run) ? ['command'] : []),
    ...(rows.some(({ reason }) => reason) || !width ? ['reason'] : []),
  ]
  if (!width) return context.output.table(rows, columns)
  // Without commands, only the name tells what a job is.
  const optional = FITTING.optional.filter((column) => column !== 'name' || columns.includes('command'))
  const fitted = fitTable(rows, columns, { ...FITTING, optional, width })
  context.output.table(fitted.rows, fitted.columns)
  const note = 'some columns do not fit this terminal; `roost ps | cat` prints all'
  if (fitted.columns.length < columns.length) context.output.progress(note, undefined, note)
}

function nodeText({ placedOn, startedAtMs }: JobSummary, names: Names): string {
  if (!placedOn) return startedAtMs === undefined ? '' : 'unknown'
  const { nodes, count } = placedOn
  const shown = nodes.map((id) => names.node(id))
  return count > 2 ? `${shown[0]} +${count - 1}` : shown.join(',')
}

function startText({ estimate }: JobSummary): string {
  if (estimate?.atMs === undefined) return estimate ? 'unknown' : ''
  const leftMs = estimate.atMs - Date.now()
  return leftMs < 1_000 ? 'soon' : `in ${durationText(leftMs, { unitsCount: leftMs < 3_600_000 ? 1 : 2 })}`
}

function reasonText({ reason, estimate, expiresAtMs = 0 }: JobSummary): string {
  if (expiresAtMs > Date.now()) return `${reason}; expires in ${durationText(expiresAtMs - Date.now())}`
  return estimate?.atMs === undefined ? reason : `${reason}; start estimated from ${estimate.basis}`
}

function emptyText({ all, state, node }: ListOptions): string {
  if (node !== undefined) return `no ${all || state !== undefined ? '' : 'running '}jobs on ${node}`
  return all || state !== undefined
    ? 'no jobs'
    : 'no queued or running jobs; use `roost ps --all` to include finished jobs'
}

function showList(context: CommandContext, reply: JobList, names: Names, options: ListOptions): void {
  if (reply.jobs.length === 0) reportEmpty(context, reply, emptyText(options))
  else show(context, reply.jobs, names)
  const notice = expiryNotice(reply)
  if (notice !== undefined) context.output.progress(notice, 'warning')
  if (!reply.isWhole) context.output.progress('the list is truncated; showing the newest jobs', 'warning')
}
