import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import type { Member } from '../../../../overlay/contract/index.ts'
import { asRoostError } from '../../../../overlay/index.ts'
import { timeText } from '../../../../lib/terminal/index.ts'
import { gridIn } from '../../../config/index.ts'
import { chosenDaemonIn, GUEST_FILE } from '../../../data/index.ts'
import { loginDirectory, removeLogin } from '../../../keys/index.ts'
import type { LogoutReport, LogoutRequest, SessionReport, SessionsReport } from '../../../api/index.ts'
import type { Flags } from '../../action.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { requestChange } from './change.ts'

/** The errors that mean that the user has no working session. */
export const LOGGED_OUT: readonly string[] = [
  'NOT_MEMBER',
  'CREDENTIAL_REVOKED',
  'CREDENTIAL_EXPIRED',
  'CREDENTIAL_INVALID',
]
const ENDINGS = { session: 'logged out', 'ssh-key': 'removed the SSH key', ticket: 'cancelled a login' } as const

export async function sessions(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const query = typeof flags['member'] === 'string' ? `?member=${encodeURIComponent(flags['member'])}` : ''
  const report = await get<SessionsReport>(session, `/vo/sessions${query}`)
  const shown = report.sessions.filter(({ state }) => flags['all'] || state === 'active')
  const tickets = report.credentials.filter(({ kind, state }) => kind === 'ticket' && state === 'active')
  session.output.document({ member: report.member, sessions: shown, tickets })
  session.output.table([...shown, ...tickets].map(rowOf), ['name', 'id', 'state', 'since', 'until', 'from'])
  session.output.progress(
    `these are the sessions of ${report.member.name}${query ? '' : '; add a machine with `roost invite --self`'}`,
  )
}

export function rowOf(report: SessionReport): Record<string, string> {
  const {
    id,
    name,
    kind,
    state,
    isCurrent,
    isAdmin,
    origin,
    fingerprint = '-',
    sinceMs,
    endedAtMs,
    expiresAtMs,
  } = report
  const time = (wallMs: number | undefined): string => (wallMs === undefined ? '-' : timeText(wallMs))
  return {
    name,
    id: id.slice(-8),
    state: (kind === 'ticket' ? 'unused' : isCurrent ? 'current' : state) + (isAdmin ? ', admin' : ''),
    fingerprint,
    since: time(sinceMs),
    until: time(endedAtMs ?? expiresAtMs),
    from: origin,
  }
}

export async function logout(session: Session, targets: readonly string[], flags: Flags): Promise<void> {
  const { ended } = await endSessions(session, {
    targets: [...targets],
    member: typeof flags['member'] === 'string' ? flags['member'] : undefined,
    isStolen: flags['stolen'] === true,
    isForced: flags['force'] === true,
  })
  if (!flags['stolen'] && ended.some(({ kind, isCurrent }) => kind === 'session' && !isCurrent))
    session.output.progress('the machine is still in the grid; if it was lost or stolen, repeat this with --stolen')
}

export async function endSessions(session: Session, request: LogoutRequest): Promise<LogoutReport> {
  const { output } = session
  const report = await requestChange<LogoutReport>(session, 'logout', request)
  const { dataDir, userDir } = await session.location()
  const shared = chosenDaemonIn(dataDir)
  if (shared && report.ended.some(({ isCurrent }) => isCurrent)) await removeLogin(userDir, shared.grid.fingerprint)
  output.document(report)
  for (const { kind, name } of report.ended) output.line(`${ENDINGS[kind]} ${name}`)
  for (const { name } of report.nodes) output.line(`removed the machine ${name} from the grid`)
  for (const warning of report.warnings) output.progress(`warning: ${warning}`)
  return report
}

export async function grant(session: Session, [name]: readonly string[]): Promise<void> {
  const granted = await send<Member>(session, 'POST', '/vo/sessions/admins', { session: name })
  session.output.document(granted)
  session.output.line(`${granted.name} has your admin rights until you log it out`)
}

/** Ends the user's login before `roost leave`. Returns true for a guest, who has no daemon to take out of the grid. */
export async function leaveAccount(session: Session): Promise<boolean> {
  const { dataDir, userDir } = await session.location()
  const [grid, shared] = [gridIn(dataDir), chosenDaemonIn(dataDir)]
  if (grid && existsSync(loginDirectory(userDir, grid.fingerprint))) {
    const failure = await requestChange(session, 'logout', { targets: [] }).then(() => undefined, asRoostError)
    if (!failure || [...LOGGED_OUT, 'DENIED'].includes(failure.code)) await removeLogin(userDir, grid.fingerprint)
    else if (!shared) throw failure
    else session.output.progress(`your session has not ended: ${failure.message}`, 'warning')
  }
  if (!shared) return false
  await rm(join(dataDir, GUEST_FILE))
  session.output.document({ id: shared.node, grid: shared.grid.name })
  session.output.line(`you no longer use the daemon of ${shared.account} for the grid ${shared.grid.name}`)
  return true
}
