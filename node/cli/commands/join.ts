import { parseTicket, RoostError } from '../../../overlay/index.ts'
import type { Flags } from '../action.ts'
import type { Session } from '../session.ts'
import { ownDaemonStatus } from './own-daemon.ts'
import { reportStart } from './start-report.ts'
import { ownSettings, startDetached } from './up.ts'

/** `roost join TICKET`: redeems the ticket and leaves the daemon running in the background. */
export async function join(session: Session, [ticket]: readonly string[], flags: Flags): Promise<void> {
  parseTicket(ticket!)
  const settings = await ownSettings(session, flags)
  const running = await ownDaemonStatus(settings.dataDir, session.signal)
  if (running)
    throw new RoostError('ALREADY_JOINED', `this machine is already in the grid ${running.grid.name}`, {
      data: { grid: running.grid.name, fingerprint: running.grid.fingerprint },
      hint: 'see `roost status`; to join another grid, run `roost leave` first',
    })
  const started = await startDetached(session, settings, { ...flags, join: ticket!.trim() })
  await reportStart(session, started, { hasJoined: true })
  session.output.progress('list the other machines with `roost nodes`; stop the daemon with `roost down`')
}
