import { hash } from 'node:crypto'
import { parseTicket, RoostError, TICKET_USES_MAX } from '../../../overlay/index.ts'
import { durationText, parseCount, unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import { requestInvite } from '../../client/index.ts'
import { parseLabel } from '../../config/index.ts'
import type { Flags } from '../action.ts'
import type { Session } from '../session.ts'

/** `roost invite`: prints only the ticket on stdout, so that it can be piped. */
export async function invite(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const ttlMs = unitDurationFlagMs('--ttl', String(flags['ttl']))
  if (flags['self']) return (await import('./accounts/index.ts')).inviteSelf(session, ttlMs)
  const uses = parseCount(String(flags['uses']), '--uses', { min: 1, max: TICKET_USES_MAX })
  const role = flags['role'] === 'node-only' ? 'node' : String(flags['role'])
  if (role !== 'member' && role !== 'node')
    throw new RoostError('USAGE', `--role: expected member or node, got "${role}"`, {
      hint: 'to add an admin, invite them as a member and then run `roost vo role MEMBER admin`',
    })
  const labels = (flags['label'] ?? []) as readonly string[]
  for (const label of labels) parseLabel(label, (text) => session.output.progress(text, 'warning'))
  const { userDir } = await session.location()
  const reply = await requestInvite(userDir, session.fetch, { ttlMs, uses, role, labels })
  session.output.document({ ...reply, id: hash('sha256', parseTicket(reply.ticket).secret).slice(0, 16) })
  session.output.line(reply.ticket)
  session.output.progress(
    `this ticket can be used ${uses === 1 ? 'once' : `${uses} times`} and expires in ${durationText(ttlMs)}; on the other machine, run \`roost join TICKET\``,
  )
}
