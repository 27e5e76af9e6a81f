import { RoostError } from '../../../overlay/index.ts'
import { inLocalTime, futureMs, printableLine, timeText, unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import type { MaintenanceWindows, NodeReport, RecoverySurface, Status } from '../../api/index.ts'
import type { Flags } from '../action.ts'
import { get, send } from '../request.ts'
import type { Session } from '../session.ts'
import { warnOfOtherGrids } from './other-grids.ts'

type CordonReply = Awaited<ReturnType<RecoverySurface['cordon']>>

interface DrainFlags {
  readonly at?: string
  readonly for?: string
  readonly reason?: string
  readonly checkpoint?: boolean
}

/** Implements `roost node drain [NODE]`. */
export async function drainNode(session: Session, [name]: readonly string[], flags: Flags): Promise<void> {
  const { at, for: length, reason, checkpoint } = flags as DrainFlags
  const request = {
    ...(at !== undefined && { atMs: futureMs('--at', at) }),
    ...(length !== undefined && { forMs: unitDurationFlagMs('--for', length) }),
    ...(reason !== undefined && { reason }),
    ...(checkpoint && { movesOut: true }),
  }
  const { id, pause } = await requireLocalNode(session, name)
  const reply = await send<MaintenanceWindows>(session, 'POST', '/maintenance', request)
  session.output.document(reply)
  printMaintenance(session, reply.windows, pause)
  const { attributes } = await get<NodeReport>(session, `/nodes/${id}`)
  if (Number(attributes['RunningJobs']) > 0)
    session.output.progress(`units still running on this node: ${attributes['RunningJobs']}`)
  await warnOfOtherGrids(session, { isDrain: true })
}

/** Implements `roost node undrain [NODE]`. */
export async function undrainNode(session: Session, [name]: readonly string[]): Promise<void> {
  const { pause } = await requireLocalNode(session, name)
  const reply = await send<MaintenanceWindows>(session, 'DELETE', '/maintenance')
  session.output.document(reply)
  printMaintenance(session, reply.windows, pause)
}

/** Implements `roost node cordon NODE`. */
export async function cordonNode(session: Session, [name]: readonly string[], { reason }: Flags): Promise<void> {
  const reply = await send<CordonReply>(session, 'PUT', cordonPath(name), { reason })
  session.output.document(reply)
  session.output.line(`${reply.node.name} gets no new jobs until \`roost node uncordon\`; running jobs continue`)
}

/** Implements `roost node uncordon NODE`. */
export async function uncordonNode(session: Session, [name]: readonly string[]): Promise<void> {
  const reply = await send<CordonReply>(session, 'DELETE', cordonPath(name))
  session.output.document(reply)
  session.output.line(`${reply.node.name} is not cordoned; any pause or drain by its owner still applies`)
}

function cordonPath(name = ''): string {
  if (/^\.*$/.test(name)) throw new RoostError('USAGE', 'no machine was named', { hint: 'give its name or id' })
  return `/vo/cordons/${encodeURIComponent(name)}`
}

/** Prints whether this machine accepts work, and its maintenance windows. */
export function printMaintenance(
  { output }: Session,
  windows: MaintenanceWindows['windows'],
  pause: Status['pause'],
): void {
  const nowMs = Date.now()
  if (pause) output.line(`work     ${inLocalTime(pause.reason)}; see \`roost node offer\``)
  else if (!windows.some(({ fromMs }) => fromMs <= nowMs)) output.line('work     accepting jobs')
  for (const { fromMs, untilMs, reason } of windows.toSorted((one, other) => one.fromMs - other.fromMs)) {
    const until = untilMs === undefined ? '' : ` until ${timeText(untilMs)}`
    const when = fromMs <= nowMs ? `work     draining${until}` : `planned  draining from ${timeText(fromMs)}${until}`
    output.line(`${when}: ${printableLine(reason)}`)
  }
}

/**
 * Returns the local node's status. Throws `DENIED` if `name` is another node, because a machine can only be drained
 * locally.
 */
async function requireLocalNode(session: Session, name: string | undefined): Promise<Status> {
  const own = await get<Status>(session, '/status')
  if (name === undefined) return own
  const node = await get<NodeReport>(session, `/nodes/${encodeURIComponent(name)}`)
  if (node.id === own.id) return own
  throw new RoostError('DENIED', `${node.name} is another machine; only its owner can drain or undrain it`, {
    hint: 'run the command on that machine; an admin can use `roost node cordon` and `uncordon`',
  })
}
