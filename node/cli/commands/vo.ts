import { hash } from 'node:crypto'
import { resolve } from 'node:path'
import {
  accessNames,
  CERTIFICATE_MS,
  loadMemberNames,
  memberNames,
  parseTicket,
  RoostError,
} from '../../../overlay/index.ts'
import type { Member } from '../../../overlay/contract/index.ts'
import { timeText, unitDurationFlagMs } from '../../../lib/terminal/index.ts'
import { createFileAtomic } from '../../data/index.ts'
import type { MembersReport, RevokeReport, TicketReport } from '../../api/index.ts'
import type { Action, Flags } from '../action.ts'
import { get, send } from '../request.ts'
import { readSecretFile } from '../secret-file.ts'
import type { Session } from '../session.ts'

/** The length of a displayed id: the prefix that all ids share, and six more characters. */
const ID_CHARS = 14
const TICKET_ID_CHARS = 16
/** Fleet requests are signed with the session's key. A new admin key gives it no rights, because it may have leaked. */
const GRANT_NOTE =
  "to manage the fleet from here, run `roost vo sessions grant THIS-MACHINE`, unless this session's key has leaked"

/** `roost vo members`: lists people, then the machines that belong to no member. */
export async function members(session: Session): Promise<void> {
  const report = await get<MembersReport>(session, '/vo/members')
  const people = memberNames(report.members)
  const machines = memberNames(report.nodes.filter(({ id, name }) => name !== id))
  const list = (items: readonly string[]): string => items.join(', ') || '-'
  const ownerless = report.nodes
    .filter(({ owners }) => owners.length === 0)
    .map((node) => ({ ...node, name: '-', role: 'node', groups: [] }))
  const rows = [...report.members, ...ownerless].map(({ id, name, role, state, groups, invitedBy }) => {
    const owned = report.nodes.filter((node) => node.id === id || node.owners.includes(id))
    const nodes = owned.map(
      (node) =>
        machines.short(node.id) + (node.isClient ? ' (client)' : '') + (node.state === state ? '' : ` (${node.state})`),
    )
    return {
      name,
      id: id.slice(0, ID_CHARS),
      role,
      state,
      groups: list(groups),
      inviter: list(invitedBy.map(people.short)),
      nodes: list(nodes),
    }
  })
  session.output.document(report)
  session.output.table(rows, ['name', 'id', 'role', 'state', 'groups', 'inviter', 'nodes'])
  for (const { id, heir } of report.members)
    if (heir)
      session.output.progress(`${people.short(id)}'s volumes and jobs have been handed to ${people.short(heir)}`)
  const current = report.members.filter(({ state }) => state !== 'revoked')
  for (const [name, namesakes] of Map.groupBy(current, (member) => member.name))
    if (namesakes.length > 1)
      session.output.progress(
        `${namesakes.length} members are named ${name}; write ${name}@MACHINE, or use \`roost vo rename\``,
      )
  if (report.isDissolved) session.output.progress('the grid has been dissolved')
  else if (report.admins.length > 1)
    session.output.progress(`admins, most senior first: ${list(report.admins.map(people.short))}`)
}

export async function revoke(session: Session, targets: readonly string[], flags: Flags): Promise<void> {
  const drainMs = typeof flags['drain'] === 'string' ? unitDurationFlagMs('--drain', flags['drain']) : undefined
  if ((drainMs ?? 0) > CERTIFICATE_MS) throw new RoostError('USAGE', '--drain: the limit is 30d')
  const report = await send<RevokeReport>(session, 'POST', '/vo/revocations', {
    targets,
    drainMs,
    undo: flags['cascade'],
    force: flags['force'],
  })
  const list = (named: readonly Member[]): string =>
    named.map(({ id, name }) => (name === id ? id : `${name} (${id.slice(0, ID_CHARS)})`)).join(', ')
  finish(session, report, `revoked ${list(report.revoked)}`)
  if (report.invited.length > 0)
    session.output.line(`invited or appointed by them, and still in the grid: ${list(report.invited)}`)
}

export async function role(session: Session, [member, given]: readonly string[]): Promise<void> {
  const wanted = given === 'node-only' ? 'node' : given
  const reply = await send<Member>(session, 'POST', '/vo/roles', { member, role: wanted })
  finish(session, { ...reply, role: wanted }, `${reply.name} now has the role ${wanted}`)
}

export async function rename(session: Session, [member, name]: readonly string[]): Promise<void> {
  finish(session, await send(session, 'POST', '/vo/names', { member, name }), `${member} is now named ${name}`)
}

export async function groups(session: Session): Promise<void> {
  printGroups(session, await get<MembersReport>(session, '/vo/members'))
}

export const addToGroup: Action = (session, args) => changeGroup(session, args, true)
export const removeFromGroup: Action = (session, args) => changeGroup(session, args, false)

export async function inviters(session: Session): Promise<void> {
  printInviters(session, await get<MembersReport>(session, '/vo/members'))
}

export const addInviters: Action = (session, names) => changeInviters(session, names, true)
export const removeInviters: Action = (session, names) => changeInviters(session, names, false)

export async function tickets(session: Session, _args: readonly string[], flags: Flags): Promise<void> {
  const all = (await get<{ tickets: TicketReport[] }>(session, '/vo/tickets')).tickets
  const shown = all.filter(({ state }) => flags['all'] || state === 'open')
  session.output.document({ tickets: shown })
  if (shown.length === 0) return session.output.progress('no open tickets; create one with `roost invite`')
  const people = await loadMemberNames(session)
  const rows = shown.map((ticket) => ({
    ...ticket,
    used: `${ticket.usedCount}/${ticket.uses}`,
    expires: timeText(ticket.expiresAtMs),
    issuer: people.short(ticket.issuer.id),
    node: ticket.node.name,
    labels: ticket.labels.join(' ') || '-',
  }))
  session.output.table(rows, ['id', 'state', 'role', 'used', 'expires', 'issuer', 'node', 'labels'])
}

export async function cancelTicket(session: Session, [text = '']: readonly string[]): Promise<void> {
  const id = text.trim().startsWith('roost') ? hash('sha256', parseTicket(text).secret).slice(0, TICKET_ID_CHARS) : text
  finish(session, await send(session, 'DELETE', `/vo/tickets/${encodeURIComponent(id)}`), `cancelled ticket ${id}`)
}

/** `roost vo backup FILE`: the daemon deletes its copy of the key only once the file is durable. */
export async function backup(session: Session, [path = '']: readonly string[]): Promise<void> {
  const file = resolve(path)
  const { text } = await send<{ text: string }>(session, 'POST', '/vo/backup')
  const isCreated = await createFileAtomic(file, text).catch((cause: RoostError) => {
    throw new RoostError(cause.code, cause.message, {
      cause,
      hint: 'write it to your home directory, and then move it',
    })
  })
  if (!isCreated)
    throw new RoostError('CONFLICT', `${file} already exists`, {
      hint: 'choose another name; a recovery file is never overwritten',
    })
  const { outranksAll } = await send<{ outranksAll: boolean }>(session, 'PUT', '/vo/backup', { text })
  finish(session, { file, outranksAll }, `wrote ${file}`)
  const what = outranksAll
    ? "this is the only copy of the grid's recovery key, which outranks every admin"
    : 'the file is valid for as long as you are an admin'
  session.output.progress(`${what}; move it off this machine and keep it secret`)
}

export async function recover(session: Session, [file = '']: readonly string[]): Promise<void> {
  const admin = await send<Member>(session, 'POST', '/vo/recover', { text: await readSecretFile(file) })
  finish(session, admin, `${admin.name} is now an admin`)
  session.output.progress('remove lost keys and machines with `roost vo revoke`')
  session.output.progress(GRANT_NOTE)
}

export async function rotate(session: Session): Promise<void> {
  const reply = await send<{ file: string }>(session, 'POST', '/vo/rotate')
  finish(session, reply, `your admin key is now ${reply.file}`)
  session.output.progress(GRANT_NOTE)
}

export async function dissolve(session: Session, [grid]: readonly string[]): Promise<void> {
  finish(session, await send(session, 'POST', '/vo/dissolve', { grid }), `dissolved the grid ${grid}`)
  session.output.progress('run `roost leave` on each machine')
}

async function changeGroup(session: Session, [group, ...names]: readonly string[], isIn: boolean): Promise<void> {
  printGroups(session, await send<MembersReport>(session, 'POST', '/vo/groups', { group, members: names, isIn }))
}

async function changeInviters(session: Session, names: readonly string[], isIn: boolean): Promise<void> {
  printInviters(session, await send<MembersReport>(session, 'POST', '/vo/inviters', { names, isIn }))
}

function printInviters({ output }: Session, report: MembersReport): void {
  output.document({ admins: report.admins, inviters: report.inviters })
  output.line(
    `may invite: ${['admins', ...accessNames(report.inviters, memberNames(report.members).short)].join(', ')}`,
  )
}

function printGroups({ output }: Session, report: MembersReport): void {
  const people = memberNames(report.members)
  const all = [...new Set(report.members.flatMap((member) => member.groups))].sort().map((group) => ({
    name: group,
    members: report.members.filter((member) => member.groups.includes(group)).map(({ id, name }) => ({ id, name })),
  }))
  output.document({ groups: all })
  if (all.length === 0) return output.progress('no groups; create one with `roost vo group add GROUP MEMBER`')
  output.table(
    all.map((group) => ({ group: group.name, members: group.members.map(({ id }) => people.short(id)).join(', ') })),
    ['group', 'members'],
  )
}

function finish({ output }: Session, reply: object, line: string): void {
  output.document(reply)
  output.line(line)
  for (const warning of (reply as { warnings?: string[] }).warnings ?? []) output.progress(`warning: ${warning}`)
}
