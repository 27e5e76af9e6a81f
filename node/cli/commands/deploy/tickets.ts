import { Mutex, parseTicket, RoostError } from '../../../../overlay/index.ts'
import type { PermissionsReport, TicketReport } from '../../../api/index.ts'
import { fetchStatus, requestInvite } from '../../../client/index.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { createLoginTicket } from '../accounts/index.ts'

/** The ticket is cancelled at the end, so this matters only if the command is interrupted. */
const SHARED_TICKET_MS = 6 * 3_600_000
/** A login ticket is created just before its host uses it. */
const LOGIN_TICKET_MS = 10 * 60_000

/** The tickets with which a deployment's hosts join. */
export interface Tickets {
  readonly fingerprint: string
  /** Returns the ticket for one host, or undefined if the host is in the grid and needs none. */
  next(isJoined: boolean): Promise<string | undefined>
  close(): Promise<void>
}

/** Hosts get the user's own identity only if the role `self` asks for that. */
export async function openTickets(session: Session, uses: number, role: string): Promise<Tickets> {
  if (role === 'self') return loginTickets(session)
  const { member, invite } = await get<PermissionsReport>(session, '/vo/permissions')
  if (member || !invite) return sharedTicket(session, uses, role)
  throw new RoostError('DENIED', invite.message, {
    hint: `if the hosts are yours, add \`--role self\`, which logs them in as you; otherwise ${invite.hint}`,
  })
}

async function sharedTicket(session: Session, uses: number, role: string): Promise<Tickets> {
  const terms = { ttlMs: SHARED_TICKET_MS, uses, role }
  const { ticket, expiresAtMs } = await requestInvite((await session.location()).userDir, session.fetch, terms)
  return {
    fingerprint: parseTicket(ticket).fingerprint,
    next: async () => ticket,
    close: () => cancelTicket(session, expiresAtMs),
  }
}

async function loginTickets(session: Session): Promise<Tickets> {
  const { grid } = await fetchStatus(session.fetch)
  const mutex = new Mutex()
  return {
    fingerprint: grid.fingerprint,
    next: async (isJoined) =>
      isJoined ? undefined : (await mutex.run(() => createLoginTicket(session, LOGIN_TICKET_MS))).ticket,
    close: async () => {},
  }
}

/** Closes the ticket if it has uses left. Its expiry, to the millisecond, identifies it. */
async function cancelTicket(session: Session, expiresAtMs: number): Promise<void> {
  const { tickets } = await get<{ tickets: TicketReport[] }>(session, '/vo/tickets')
  const open = tickets.find((one) => one.state === 'open' && one.expiresAtMs === expiresAtMs)
  if (open) await send(session, 'DELETE', `/vo/tickets/${open.id}`)
}
