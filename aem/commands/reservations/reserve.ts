import { RoostError, type Plain, loadMemberNames } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime, futureMs, portableDuration, parseLongDurationMs, timeText } from '../../../lib/terminal/index.ts'
import { isFinal, readDescription } from '../../protocol/index.ts'
import type { Job, JobList, JobSummary } from '../../service/index.ts'
import {
  findReservation,
  jobEvents,
  reportEmpty,
  requestJson,
  requireCoverage,
  sendJobAction,
  shortId,
  submitDescription,
  warnIfUnderReplicated,
} from '../../client/index.ts'
import { jobFieldsOf, type JobOptions } from '../job-options.ts'
import { show } from '../status/index.ts'

export interface ReserveOptions extends Pick<JobOptions, 'gpus' | 'gpuMemory' | 'gpuModel' | 'exclusive'> {
  readonly for: string
  readonly from?: string
  readonly where?: string
  readonly rank?: string
  readonly nodes?: number
  readonly cores?: number
  readonly memory?: string
  readonly spread?: string
  readonly pack?: string
  readonly name?: string
  readonly allow?: readonly string[]
}

/**
 * `roost reserve create`: returns once all nodes have confirmed. Throws `CONFLICT` if the nodes are not available for
 * that period.
 */
export async function createReservation(context: CommandContext, options: ReserveOptions): Promise<void> {
  const { from = '0s', for: length, spread, pack, allow, ...resources } = options
  const fromMs = startOf(from)
  const reserve = {
    from: isoText(fromMs),
    for: portableDuration(length),
    ...(spread && { spread }),
    ...(pack && { pack }),
  }
  const names = allow?.flatMap((list) => list.split(',')).map((name) => name.trim())
  const raw: Plain = { reserve, ...(names && { allow: names }), ...jobFieldsOf(resources) }
  readDescription(raw)
  const submitted = await submitDescription(context, { raw, inputs: [], kind: 'reservation' })
  const { id } = submitted
  for await (const event of jobEvents(context, id, { from: 1, follow: true })) {
    if (event.type === 'ended')
      throw new RoostError('CONFLICT', event.reason, { hint: 'list existing reservations with `roost reserve ls`' })
    if (event.type !== 'placed') continue
    warnIfUnderReplicated(context, submitted)
    return describe(context, await findReservation(context, id))
  }
}

/** Implements `roost reserve ls`. */
export async function listReservations(context: CommandContext, { all }: { readonly all?: true }): Promise<void> {
  const { output } = context
  const reply = await requestJson<JobList>(context, `/jobs?reserved=true&all=${all === true}`)
  const { jobs: reservations, ...coverage } = reply
  output.document({ reservations, ...coverage })
  const members = await loadMemberNames(context)
  const rows = reservations.map((one) => ({
    id: shortId(one.id),
    name: one.name,
    state: stateOf(one),
    nodes: one.unitsCount,
    from: timeText(one.reserved!.fromMs),
    until: timeText(one.reserved!.untilMs),
    owner: members.short(one.owner),
    allow: members.inText(one.allow?.join(', ') ?? ''),
  }))
  if (rows.length === 0) reportEmpty(context, coverage, 'no reservations')
  else
    output.table(rows, [
      'id',
      'name',
      'state',
      'nodes',
      'from',
      'until',
      'owner',
      ...(rows.some(({ allow }) => allow) ? ['allow'] : []),
    ])
  requireCoverage(context, coverage, 'the reservation list')
}

/** Implements `roost reserve show RESERVATION`. */
export async function showReservation(context: CommandContext, name: string): Promise<void> {
  await show(context, (await findReservation(context, name)).id)
}

/**
 * `roost reserve modify RESERVATION`: changes the period or the number of nodes. The period only changes if all nodes
 * confirm.
 */
export async function modifyReservation(
  context: CommandContext,
  name: string,
  { from, for: length, nodes }: { readonly from?: string; readonly for?: string; readonly nodes?: number },
): Promise<void> {
  if (from === undefined && length === undefined && nodes === undefined)
    throw new RoostError('USAGE', 'nothing to modify', { hint: 'use --from, --for or --nodes' })
  if (Number.isNaN(nodes)) throw new RoostError('USAGE', '--nodes must be a whole number')
  let job = await findReservation(context, name)
  const { id } = job
  if (from !== undefined || length !== undefined) {
    const before = job.reserved!
    const fromMs = from === undefined ? before.fromMs : startOf(from)
    const forMs = length === undefined ? before.untilMs - before.fromMs : lengthOf(length)
    job = await sendJobAction(context, 'modify', { id, reserved: { fromMs, untilMs: fromMs + forMs } })
  }
  if (nodes !== undefined) job = await sendJobAction(context, 'resize', { id, count: nodes })
  describe(context, job)
}

/** `roost reserve cancel RESERVATION...`: cancels reservations and the jobs running in them. */
export async function cancelReservations(
  context: CommandContext,
  names: readonly string[],
  { reason }: { readonly reason?: string },
): Promise<void> {
  const found = await Promise.all(names.map((name) => findReservation(context, name)))
  const reservations: { id: string; state: string }[] = []
  for (const { id } of found) {
    const { state } = await sendJobAction(context, 'cancel', { id, reason })
    context.output.line(`${shortId(id)} ${isFinal(state) ? `has ended: ${state}` : 'is being cancelled'}`)
    reservations.push({ id, state })
  }
  context.output.document({ reservations })
}

function describe({ output }: CommandContext, job: Job): void {
  output.document({ id: job.id, reserved: job.reserved, reason: job.reason })
  output.line(job.id)
  output.progress(inLocalTime(job.reason))
}

function stateOf({ state, reserved }: JobSummary): string {
  if (isFinal(state)) return state === 'done' ? 'ended' : state
  if (state !== 'running') return 'pending'
  return reserved!.fromMs <= Date.now() ? 'active' : 'confirmed'
}

/** Parses `--from`, rounded down to a second. */
function startOf(text: string): number {
  return Math.floor(futureMs('--from', text) / 1_000) * 1_000
}

function lengthOf(text: string): number {
  const forMs = parseLongDurationMs(text)
  if (forMs !== undefined && forMs > 0) return forMs
  throw new RoostError('USAGE', `--for ${text}: expected a duration`, { hint: 'write `90m` or `2h`' })
}

/** Formats a time as `2026-11-22T08:00:00Z`. */
function isoText(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 19)}Z`
}
