import { parseTicket, RoostError } from '../../../overlay/index.ts'
import type { Flags } from '../action.ts'
import { readSecretFile } from '../secret-file.ts'
import type { Session } from '../session.ts'
import { ownDaemonStatus } from './own-daemon.ts'
import { reportStart } from './start-report.ts'
import { ownSettings, startDetached } from './up.ts'
import { inContextFor } from './enter-context.ts'

/** `roost join TICKET`: redeems the ticket and leaves the daemon running in the background. */
export async function join(session: Session, [argument]: readonly string[], flags: Flags): Promise<void> {
  const ticket = await readTicket(session, argument, flags['ticketFile'])
  await inContextFor(session, { grid: parseTicket(ticket), flags }, (chosen) => redeem(chosen, ticket, flags))
}

async function redeem(session: Session, ticket: string, flags: Flags): Promise<void> {
  const settings = await ownSettings(session, flags)
  const running = await ownDaemonStatus(settings.dataDir, session.signal)
  if (running)
    throw new RoostError('ALREADY_JOINED', `this machine is already in the grid ${running.grid.name}`, {
      data: { grid: running.grid.name, fingerprint: running.grid.fingerprint },
      hint: 'see `roost status`; to join another grid, run `roost leave` first or add `--context NEW-NAME`',
    })
  const started = await startDetached(session, settings, { ...flags, join: ticket.trim() })
  await reportStart(session, started, { hasJoined: true })
  session.output.progress('list the other machines with `roost nodes`; stop the daemon with `roost down`')
}

async function readTicket({ host }: Session, argument: string | undefined, file: Flags[string]): Promise<string> {
  if (argument !== undefined && file !== undefined)
    throw new RoostError('USAGE', 'give either a ticket or --ticket-file, not both')
  const ticket =
    typeof file === 'string' ? await readSecretFile(file) : (argument ?? (host.env['ROOST_TICKET'] || undefined))
  if (ticket !== undefined) return ticket
  throw new RoostError('USAGE', "missing required argument 'ticket'", {
    hint: 'give the ticket as an argument, with --ticket-file or in ROOST_TICKET',
  })
}
