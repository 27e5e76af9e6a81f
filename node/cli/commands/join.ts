import { existsSync } from 'node:fs'
import { parseTicket, RoostError } from '../../../overlay/index.ts'
import { gridIn } from '../../config/index.ts'
import { hasGrid } from '../../data/index.ts'
import type { Flags } from '../action.ts'
import { readSecretFile } from '../secret-file.ts'
import type { Session } from '../session.ts'
import { enterGrid } from './accounts/index.ts'
import { markPendingJoin } from './pending-join.ts'
import { claimDataDirectory } from './shared-home.ts'
import { ownSettings } from './own-settings.ts'
import { enableBoot, ensureRunning, findOrStart } from './up.ts'
import { inContextFor } from './enter-context.ts'

/** `roost join TICKET`: redeems the ticket and leaves the daemon running in the background. */
export async function join(session: Session, [argument]: readonly string[], flags: Flags): Promise<void> {
  await claimDataDirectory(session, { mayAdd: true })
  if ((argument ?? flags['ticketFile'] ?? session.host.env['ROOST_TICKET']) !== undefined)
    await markPendingJoin(session)
  await enter(session, await readTicket(session, argument, flags['ticketFile']), flags, true)
}

/** `roost vo login`: like `join`, but an SSH key can take the ticket's place on a machine that is in the grid. */
export async function login(session: Session, [argument]: readonly string[], flags: Flags): Promise<void> {
  if (argument !== undefined || flags['ticketFile'] !== undefined || session.host.env['ROOST_TICKET']) {
    await claimDataDirectory(session, { mayAdd: true })
    return enter(session, await readTicket(session, argument, flags['ticketFile']), flags, false)
  }
  const notJoined = new RoostError('USAGE', 'this machine is not in a grid', {
    hint: "add a ticket from `roost invite --self`, or the grid's address from `roost vo ssh-key`; run those where you are logged in",
  })
  await enterGrid(session, { ticket: undefined, flags, isJoin: false, start: () => Promise.reject(notJoined) })
}

async function enter(session: Session, text: string, flags: Flags, isJoin: boolean): Promise<void> {
  const ticket = parseTicket(text)
  await inContextFor(session, { grid: ticket, flags }, async (chosen) => {
    // On a machine that is in the grid, a login goes through its daemon.
    let failure: RoostError | undefined
    if (isJoin && ticket.isLogin) {
      const { dataDir } = await chosen.settings()
      if (hasGrid(dataDir) && gridIn(dataDir)?.fingerprint === ticket.fingerprint) {
        await findOrStart(chosen, await ownSettings(chosen, flags), flags)
        if (flags['boot']) failure = await enableBoot(chosen, dataDir)
      }
    }
    await enterGrid(chosen, { ticket, flags, isJoin, start: () => redeem(chosen, text, flags) })
    if (failure) throw failure
  })
}

async function redeem(session: Session, ticket: string, flags: Flags): Promise<void> {
  await ensureRunning(session, await ownSettings(session, flags), { ...flags, join: ticket.trim() })
}

async function readTicket({ host }: Session, argument: string | undefined, file: Flags[string]): Promise<string> {
  if (argument !== undefined && file !== undefined)
    throw new RoostError('USAGE', 'give either a ticket or --ticket-file, not both')
  if (argument !== undefined && (argument === '-' || existsSync(argument)))
    throw new RoostError('TICKET_MALFORMED', `${argument} is a file, not a ticket`, {
      hint: `write \`--ticket-file ${argument}\``,
    })
  const ticket =
    typeof file === 'string' ? await readSecretFile(file) : (argument ?? (host.env['ROOST_TICKET'] || undefined))
  if (ticket !== undefined) return ticket
  throw new RoostError('USAGE', "missing required argument 'ticket'", {
    hint: 'give the ticket as an argument, with --ticket-file or in ROOST_TICKET',
  })
}
