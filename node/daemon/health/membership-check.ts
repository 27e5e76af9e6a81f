import { asRoostError, type PeerId, type RosterView } from '../../../overlay/index.ts'
import type { DoctorReply } from '../../api/index.ts'
import { requireStanding } from '../../vo/index.ts'

type Check = DoctorReply['checks'][number]

/** The check for a node that its peers refuse because it has left, which its own roster does not know. */
export const TURNED_AWAY = {
  name: 'membership',
  state: 'failed',
  detail: 'the other nodes refuse this one: it has left the grid, and runs from an earlier backup or copy',
  hint: 'to join again, run `roost down`, and `roost node reset-identity TICKET --force` with a ticket from `roost invite`',
} as const satisfies Check

/** Reports whether this node is still in the grid, and whether administration would survive the loss of a machine. */
export function checkMembership(view: RosterView, self: PeerId): Check[] {
  try {
    requireStanding(view, 'node', self)
  } catch (thrown) {
    const { message, hint } = asRoostError(thrown)
    return [{ name: 'membership', state: 'failed', detail: message, hint }]
  }
  const warning = (name: string, detail: string, hint: string): Check => ({ name, state: 'warning', detail, hint })
  const admins = [...new Set(view.admins.map(({ member = '' }) => view.members.get(member)))].map(
    (admin) => admin?.name,
  )
  const detail = `${admins.join(', ') || 'none'}; ${view.hasBackup ? 'a' : 'no'} recovery file`
  const advice =
    'so that administration survives a lost machine, an admin should run `roost vo backup FILE` or `roost vo role MEMBER admin`'
  const checks: Check[] = [
    admins.length > 1 || view.hasBackup ? { name: 'admins', state: 'ok', detail } : warning('admins', detail, advice),
  ]
  if (view.forked.length > 0)
    checks.push(
      warning(
        'admin keys',
        `conflicting statements were signed with ${view.forked.join(', ')}`,
        'the key was copied or restored from an old backup; compare `roost vo members` on several machines, and settle it with `roost vo recover`',
      ),
    )
  return checks
}
