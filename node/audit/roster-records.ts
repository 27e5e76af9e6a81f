import { clipAuditText, type AuditEntry, type PeerId, type RosterEntry, type RosterView } from '../../overlay/index.ts'
import { fieldsText } from '../api/index.ts'

/** The actions whose name is not `vo.` and the statement's kind. */
const ACTIONS: ReadonlyMap<string, string> = new Map([
  ['found', 'vo.create'],
  ['ticket', 'vo.invite'],
  ['cancel', 'vo.ticket.cancel'],
  ['admit', 'vo.join'],
  ['ledger', 'vo.quota.ledger'],
  ['appoint', 'vo.role'],
])

/** The fields that can name a statement's object, best first. */
const OBJECTS = ['keys', 'member', 'group', 'node', 'machine', 'ticket', 'queue']
const DETAILS = [
  'role',
  'group',
  'isIn',
  'uses',
  'labels',
  'ticket',
  'edition',
  'limits',
  'settings',
  'heir',
  'volumes',
  'jobs',
  'name',
  'account',
  'isGuest',
  'isClient',
  'nodes',
  'drainUntilMs',
  'generation',
  'isRetiring',
  'reason',
]

/** Presents a roster statement as an audit record. The roster is itself signed, hash-chained and on every node. */
export function rosterRecordOf(entry: RosterEntry, view: RosterView): AuditEntry {
  const { id, act, statement } = entry
  const fields: Record<string, unknown> = { ...act, ...(act?.type === 'appoint' && { role: 'admin' }) }
  // Show the id that `roost vo tickets` prints, which is part of a hash of the secret.
  const { ticket } = fields
  fields['ticket'] = typeof ticket === 'string' ? Buffer.from(ticket, 'base64url').toString('hex', 0, 8) : undefined
  const preferred = { ticket: 'ticket', found: 'node', login: 'node' }[act?.type as string]
  const objectField = [preferred ?? '', ...OBJECTS].find((name) => fields[name] !== undefined) ?? ''
  const object = clipAuditText([fields[objectField]].flat().join(' '))
  const detail = clipAuditText(fieldsText({ ...fields, [objectField]: undefined }, DETAILS))
  const member = actorOf(entry, view)
  const isArrival = act?.type === 'admit' || act?.type === 'found' || act?.type === 'login'
  const from = isArrival ? act.node : view.nodes.get(statement.signer)?.id
  const kind = kindOf(entry)
  return {
    id,
    atMs: statement.atMs,
    action: ACTIONS.get(kind) ?? `vo.${kind}`,
    result: view.valid.has(entry) ? 'ok' : 'VOID',
    ...(member && { member }),
    ...(object && { object }),
    ...(detail && { detail }),
    ...(from && { from }),
  }
}

function kindOf({ act, statement }: RosterEntry): string {
  if (act?.type === 'cordon' && !act.reason) return 'uncordon'
  return act?.type === 'queue' && !act.settings ? 'queue.remove' : statement.kind
}

function actorOf(entry: RosterEntry, view: RosterView): PeerId | undefined {
  const { act, statement } = entry
  if (act?.type === 'admit') return act.user?.id
  if (act?.type === 'found' && view.valid.has(entry)) return act.member
  const admin = view.appointments.find(({ id, key }) => id === statement.appointment && key === statement.signer)
  if (admin) return admin.member
  const member = view.memberOf(act?.type === 'login' && view.valid.has(entry) ? act.key : statement.signer)
  // A node signs some statements itself.
  return view.members.has(member) ? member : [...(view.nodes.get(member)?.owners ?? [])][0]
}
