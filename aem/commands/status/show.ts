import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  commandText,
  attemptsOf,
  HANDOVER_MS_MAX,
  isFinal,
  ITEMS_INPUT,
  STATE_NAMES,
  gpusText,
  publicUrl,
  withoutSecrets,
  type Attempt,
  type Interactive,
  type JobEvent,
  type StateNames,
  type GpuRequest,
} from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { after, allEvents, jobEvents, loadNames, pause, showJob, usageText, type Names } from '../../client/index.ts'
import { inLocalTime, durationText, printableLine, sizeText, timeText } from '../../../lib/terminal/index.ts'
import { loadLosses, warnOfLikelyCauses } from '../results/index.ts'
import { describeEvent } from './events.ts'
import { resultsText } from './result-status.ts'
import { Screen } from './screen.ts'
import { whyJob } from './why.ts'

/** The refresh interval of `--watch` on a terminal. */
const WATCH_MS = 1_000

/** The `--json` output: the job, the names of its state in other systems, and its history. */
interface JobDetails extends Job {
  /** The reason why a job that has been matched to nodes has not started, or is suspended by one. */
  readonly why?: string
  /** The results that a machine has deleted to meet its disk limit. */
  readonly lostResults?: readonly string[]
  readonly names: StateNames
  readonly attempts: readonly Attempt[]
  readonly events: readonly JobEvent[]
}

/**
 * `roost show JOB`: prints the job's state, units, attempts and events. For an array, prints its elements grouped by
 * state.
 */
export async function show(
  context: CommandContext,
  name: string,
  options: { readonly watch?: true } = {},
): Promise<void> {
  if (options.watch) return watch(context, name)
  const details = await fetchDetails(context, name)
  warnOfLikelyCauses(context, details.id, details.state)
  context.output.document(details)
  print(context, details, await loadNames(context))
}

async function fetchDetails(context: CommandContext, name: string): Promise<JobDetails> {
  const job = await showJob(context, name)
  // An array has too many events to show here; `roost job events` prints them.
  const events = job.array ? [] : (await allEvents(context, job.id)).filter(isShown)
  // A matched job may still be waiting on one of its nodes.
  const why =
    job.state === 'matched' && job.description
      ? (await whyJob(context, job.id)).headline
      : job.interruption === 'suspended' && job.reason
  const mayHaveLoss =
    job.description && job.units.some(({ endedAtMs = Infinity }) => Date.now() - endedAtMs >= HANDOVER_MS_MAX)
  const lostResults = mayHaveLoss ? await (await loadLosses()).findLosses(context, job.id) : []
  return {
    ...job,
    ...(why && { why }),
    ...(lostResults.length > 0 && { lostResults }),
    names: STATE_NAMES[job.state],
    attempts: attemptsOf(events),
    events,
  }
}

/**
 * Shows a job until it ends. Redraws a terminal, appends events to redirected output, or prints a JSON record on each
 * change.
 */
async function watch(context: CommandContext, name: string): Promise<void> {
  const screen = new Screen(context.output)
  if (!screen.isTerminal && !context.output.json) return append(context, name)
  let last: JobDetails | undefined
  for (;;) {
    const details = await fetchDetails(context, last?.id ?? name)
    if (details.lastNumber !== last?.lastNumber || details.status !== last.status) context.output.record(details)
    last = details
    const names = await loadNames(context)
    screen.begin()
    print(context, details, names)
    if (isFinal(details.state)) return
    await pause(WATCH_MS, context.signal)
  }
}

async function append(context: CommandContext, name: string): Promise<void> {
  const { output } = context
  const job = await showJob(context, name)
  const names = await loadNames(context)
  for (const line of summaryLines(job, names)) output.line(line)
  output.line('')
  for await (const event of jobEvents(context, job.id, { from: 1, follow: true })) {
    if (!isShown(event)) continue
    const { time: at, event: type, detail } = eventRow(event, job.submittedAtMs, names)
    output.line(`${at.padStart(10)}  ${type.padEnd(12)}  ${printableLine(detail)}`)
  }
}

/** Shortens a list of indexes, which can take megabytes. */
function firstRangesOf(indexes: string): string {
  const end = indexes.indexOf(',', 2_000)
  return end === -1 ? indexes : `${indexes.slice(0, end)},… (--json lists all)`
}

function print({ output }: CommandContext, details: JobDetails, names: Names): void {
  for (const line of summaryLines(details, names)) output.line(line)
  output.line('')
  if (details.array) {
    const rows = details.array.groups.map(({ state, count, indexes }) => ({
      state,
      count,
      elements: firstRangesOf(indexes),
    }))
    return output.table(rows, ['state', 'count', 'elements'])
  }
  output.table(
    details.units.map((unit) => ({
      unit: unit.index,
      state: unit.status,
      node: unit.node === undefined ? '' : names.node(unit.node),
      time: unit.startedAtMs === undefined ? '' : durationText((unit.endedAtMs ?? Date.now()) - unit.startedAtMs),
      used: unit.usage ? usageText(unit.usage) : '',
      reason: inLocalTime(unit.reason),
    })),
    ['unit', 'state', 'node', 'time', 'used', 'reason'],
  )
  for (const loss of details.lostResults ?? []) output.line(`\nresults lost for ${printableLine(loss)}`)
  if (details.attempts.length > 0) {
    output.line('')
    output.table(
      details.attempts.map((attempt) => attemptRow(attempt, details.submittedAtMs, names)),
      ['attempt', 'time', 'nodes', 'detail'],
    )
  }
  if (details.events.length === 0) return
  output.line('')
  output.table(
    details.events.map((event) => eventRow(event, details.submittedAtMs, names)),
    ['time', 'event', 'detail'],
  )
}

function attemptRow({ attempt, atMs, outcome, reason, units }: Attempt, submittedAtMs: number, names: Names) {
  const ends = new Map<string, number>()
  for (const { end, startedAtMs } of units) {
    const status = end ?? (startedAtMs === undefined ? 'not started' : 'running')
    ends.set(status, (ends.get(status) ?? 0) + 1)
  }
  const parts = [...ends].map(([status, count]) => (units.length === 1 ? status : `${count} ${status}`)).join(', ')
  const detail = {
    asking: 'waiting for nodes to confirm',
    placed: parts,
    'given-up': `aborted: ${reason}`,
    // A reason that names no unit is that of a move or a request, which the units' own ends do not show.
    retried: /^unit \d/.test(reason ?? '') ? `failed and retried: ${parts}` : `stopped and retried: ${reason}`,
    continued: `resumed from a checkpoint in the next attempt: ${reason}`,
  }[outcome]
  return {
    attempt,
    time: after(atMs - submittedAtMs),
    nodes: units.map(({ node }) => names.node(node)).join(' '),
    detail: inLocalTime(detail),
  }
}

/** An empty batch stands for an entry of the log that does not concern clients. */
function isShown(event: JobEvent): boolean {
  return event.type !== 'elements' || event.events.length > 0
}

function eventRow(
  event: JobEvent,
  submittedAtMs: number,
  names: Names,
): { time: string; event: string; detail: string } {
  return { time: after(event.atMs - submittedAtMs), event: event.type, detail: describeEvent(event, names) }
}

function arrayText({ indexes, atOnce }: NonNullable<NonNullable<Job['description']>['array']>): string {
  return atOnce === undefined ? indexes : `${indexes}, at most ${atOnce} at once`
}

function eachText({
  files = [],
  lines,
  table,
  commands,
  ownInput,
}: NonNullable<NonNullable<Job['description']>['each']>): string {
  const source = (table && `row of ${table}`) ?? (commands && `command in ${commands}`) ?? (lines && `line of ${lines}`)
  return `${source ?? (files.join(' ') || 'listed file')}${ownInput ? ', with only its own input' : ''}`
}

function interactiveText({ input, terminal, ports }: Interactive): string {
  return [input && 'input', terminal && 'terminal', ...ports.map(({ remote }) => `port ${remote}`)]
    .filter(Boolean)
    .join(', ')
}

function checkpointsText({ kept, making }: NonNullable<Job['checkpoints']>): string {
  const parts = kept.map(({ number, atMs, bytes }) => `${number} (${timeText(atMs)}, ${sizeText(bytes)})`)
  return [...parts, ...(making ? [`in progress: ${making.reason}`] : [])].join(', ') || 'none yet'
}

function summaryLines(job: Job & Pick<JobDetails, 'why'>, names: Names): string[] {
  const { description, inputs = [] } = job
  const labels = Object.entries(job.labels).map(([name, value]) => `${name}=${value}`)
  const parts: [string, string | undefined][] = [
    ['job', job.id],
    ['name', job.name],
    ['number', job.number?.toString()],
    ['labels', labels.length === 0 ? undefined : labels.join(' ')],
    ['state', job.status],
    ['reason', inLocalTime(job.reason)],
    ['outage', job.staleReason],
    ['why', job.why === job.reason ? undefined : job.why && inLocalTime(job.why)],
    ['warning', job.warning && inLocalTime(job.warning.text)],
    ['growth', job.growth && `${job.growth.count} more requested: ${inLocalTime(job.growth.reason)}`],
    ['exit', job.exitCode === undefined ? undefined : String(job.exitCode)],
    ['array', description?.array && arrayText(description.array)],
    ['part of', description?.wholeArray?.indexes],
    ['each', description?.each && eachText(description.each)],
    ['interactive', description?.interactive && interactiveText(description.interactive)],
    ['checkpoints', job.checkpoints && checkpointsText(job.checkpoints)],
    ['reserved', job.reserved && `from ${timeText(job.reserved.fromMs)} until ${timeText(job.reserved.untilMs)}`],
    ['sealed', job.sealed],
    ['run', description && !job.reserved ? commandText(description.run) : undefined],
    ['shared with', job.allow && names.members.inText(job.allow.join(', '))],
    ['service', description?.service?.name],
    ['time limit', description?.limits.timeMs === undefined ? undefined : durationText(description.limits.timeMs)],
    ['queue', job.queue],
    ['reservation', description?.reservation],
    ['gpus', description?.gpus && gpusText(description.gpus as GpuRequest)],
    ['exclusive', description?.exclusive ? 'each unit has a whole node' : undefined],
    ['container', description?.container],
    ['env-from', description?.envFrom?.file],
    ['secrets', description?.secrets?.join(' ')],
    ['kerberos', description?.kerberos ? 'each unit gets a ticket' : undefined],
    ['where', description?.where],
    ['owner', names.members.full(job.owner)],
    ['parent', job.parent],
    [
      'children',
      description?.children && `up to ${description.children.count}; see \`roost ps --all --parent ${job.id}\``,
    ],
    ['controller', job.controlledBy && `${job.controlledBy} (${names.node(job.controlledBy)})`],
    ['submitted', `${timeText(job.submittedAtMs)} on ${names.node(job.controller)}`],
    ['begin', description?.beginMs === undefined ? undefined : timeText(description.beginMs)],
    ['deadline', description?.deadlineMs === undefined ? undefined : timeText(description.deadlineMs)],
    ['started', job.startedAtMs === undefined ? undefined : timeText(job.startedAtMs)],
    ['expires', job.expiresAtMs === undefined ? undefined : timeText(job.expiresAtMs)],
    ['ended', job.endedAtMs === undefined ? undefined : timeText(job.endedAtMs)],
    ['results', job.results && resultsText(job.results, names)],
    ['results of', description?.stage.results?.join(' ')],
    ['uploads', description?.stage.upload?.map(({ name, url }) => `${name} to ${publicUrl(url)}`).join(', ')],
    [
      'mounts',
      description?.mounts?.map(({ volume, path, directory }) => `${volume}:${path} at ${directory}`).join(', '),
    ],
    ['branch', job.branch],
    ['commit', job.commit?.replace('-dirty', ' (with uncommitted changes)')],
    ['folder', description && folderText(description.stage)],
    [
      'inputs',
      withoutSecrets(inputs)
        .filter(({ name }) => name !== ITEMS_INPUT)
        .map((input) => `${input.name} (${input.bytes} bytes)`)
        .join(', ') || undefined,
    ],
  ]
  if (description === undefined) parts.push(['details', "only the job's owner can see its command and output"])
  // Further lines are indented, so that they cannot pass for fields.
  return parts.flatMap(([label, value]) =>
    value === undefined ? [] : label.padEnd(12) + value.replaceAll('\n', '\n'.padEnd(13)),
  )
}

function folderText({
  here,
  directory,
  snapshot,
  shared,
  mounted,
  in: names,
}: NonNullable<Job['description']>['stage']): string | undefined {
  if (shared || mounted) return `${directory} (in place)`
  if (!snapshot) return undefined
  const files = `${snapshot.files} ${snapshot.files === 1 ? 'file' : 'files'}`
  return `${here ? directory : names.join(', ')} (${files}, ${sizeText(snapshot.bytes)})`
}
