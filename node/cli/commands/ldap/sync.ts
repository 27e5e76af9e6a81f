import { askPassword, oneLine, readTextFile } from '../../../../lib/terminal/index.ts'
import type { Member } from '../../../../overlay/contract/index.ts'
import { memberNames, RoostError } from '../../../../overlay/index.ts'
import type { MembersReport } from '../../../api/index.ts'
import type { Flags } from '../../action.ts'
import { get, send } from '../../request.ts'
import type { Session } from '../../session.ts'
import { LdapDirectory, type LdapGroup } from './directory.ts'
import { ldapSearcher } from './ldapsearch.ts'
import { requireUntriedPassword } from './rejected-password.ts'
import { readSyncFile, type SyncFile } from './sync-file.ts'

/** What is done to one group. With a `problem`, it is left as it is. */
interface GroupPlan {
  readonly name: string
  readonly added: readonly Member[]
  readonly removed: readonly Member[]
  /** The logins of the LDAP group's users who are not members of the grid. */
  readonly unmatched: readonly string[]
  readonly problem?: { readonly message: string; readonly hint: string }
}

/** The most members that `POST /vo/groups` takes. */
const BATCH_COUNT = 256
/** ldapsearch may cut a longer one. */
const PASSWORD_BYTES_MAX = 512
const NAMES_SHOWN_MAX = 5

/** `roost vo group sync FILE`: reads everything from LDAP first, and then changes the groups whose replies were whole. */
export async function syncGroups(session: Session, [path = '']: readonly string[], flags: Flags): Promise<void> {
  const { output } = session
  const isDryRun = flags['dryRun'] === true
  const file = await readSyncFile(path)
  const { members } = await get<MembersReport>(session, '/vo/members')
  const ids = new Set(members.map(({ id }) => id))
  const unknown = Object.entries(file.users ?? {}).find(([, id]) => !ids.has(id))
  if (unknown)
    throw new RoostError('MEMBER_NOT_FOUND', `${path}: users.${unknown[0]}: no member has the id ${unknown[1]}`, {
      hint: 'copy it from `roost vo members --json`, or remove the line',
    })
  const password = await passwordOf(file, session)
  const onRejected = requireUntriedPassword(file, session.stateDir)
  const directory = await LdapDirectory.open(file, ldapSearcher(file, { password, onRejected }, session.signal))
  const plans: GroupPlan[] = []
  for (const [name, dn] of Object.entries(file.groups)) {
    try {
      const group = await directory.group(dn)
      requireWhole(group, dn, file)
      for (const note of notesOn(group, ids)) output.progress(oneLine(`${name}: ${note}`), 'warning')
      plans.push(planFor(name, group, members))
    } catch (thrown) {
      if (!(thrown instanceof RoostError) || thrown.code !== 'LDAP_FAILED') throw thrown
      const problem = { message: thrown.message, hint: thrown.hint }
      plans.push({ name, added: [], removed: [], unmatched: [], problem })
    }
  }

  const people = memberNames(members)
  for (const { name, added, removed, unmatched, problem } of plans) {
    if (problem) continue
    for (const [changed, isIn] of [
      [removed, false],
      [added, true],
    ] as const) {
      if (changed.length === 0) continue
      if (!isDryRun) await setGroup(session, name, changed, isIn)
      const verb = isDryRun ? `would ${isIn ? 'add' : 'remove'}` : isIn ? 'added' : 'removed'
      output.line(`${name}: ${verb} ${changed.map(({ id }) => people.short(id)).join(', ')}`)
    }
    if (added.length + removed.length === 0) output.line(`${name}: no changes`)
    if (unmatched.length > 0) output.progress(`${name}: not members of the grid: ${someOf(unmatched)}`)
  }
  output.document({ isDryRun, groups: plans })
  const problems = plans.flatMap(({ name, problem }) => (problem ? { name, ...problem } : []))
  if (problems.length > 0)
    throw new RoostError(
      'LDAP_FAILED',
      problems.map(({ name, message }) => `${name} is unchanged: ${message}`).join('; '),
      {
        hint: [...new Set(problems.map(({ hint }) => hint))].join('; '),
      },
    )
}

/** A server reports an entry that `bind-dn` may not read just like one that was deleted. */
function requireWhole({ missing, unreadGroups }: LdapGroup, dn: string, file: SyncFile): void {
  if (unreadGroups.length > 0)
    throw new RoostError('LDAP_FAILED', `${dn} may have nested groups that cannot be read: ${someOf(unreadGroups)}`, {
      hint: 'let `bind-dn` read them and their members, or remove them from the LDAP group; `ignore-missing` covers only users',
    })
  if (missing.length > 0 && !file['ignore-missing'])
    throw new RoostError('LDAP_FAILED', `${dn} lists entries that cannot be read: ${someOf(missing)}`, {
      hint: 'check `base` and what `bind-dn` may read; if they were deleted, remove them from the LDAP group or set `ignore-missing: true`',
    })
}

function notesOn({ missing, users }: LdapGroup, ids: ReadonlySet<string>): string[] {
  const strangers = users.filter(({ memberIds }) => memberIds.some((id) => !ids.has(id))).map(({ login }) => login)
  return [
    ...(missing.length > 0 ? [`ignored entries that cannot be read: ${someOf(missing)}`] : []),
    ...(strangers.length > 0 ? [`ignored ids that no member has, in the entries of ${someOf(strangers)}`] : []),
  ]
}

/** Compares a group with LDAP's. Throws `LDAP_FAILED` instead of emptying it. */
function planFor(name: string, { users }: LdapGroup, members: MembersReport['members']): GroupPlan {
  const claimed = new Set(users.flatMap(({ memberIds }) => memberIds))
  const wanted = members.filter(({ id, state }) => claimed.has(id) && state !== 'revoked' && state !== 'void')
  const wantedIds = new Set(wanted.map(({ id }) => id))
  const removed = members.filter(({ id, groups }) => groups.includes(name) && !wantedIds.has(id))
  if (wanted.length === 0 && removed.length > 0)
    throw new RoostError(
      'LDAP_FAILED',
      `its LDAP group has no ${users.length === 0 ? 'users' : 'member of the grid'}`,
      {
        hint: `check what \`bind-dn\` may read; if this is right, empty the group with \`roost vo group rm ${name} MEMBER...\``,
      },
    )
  const named = ({ id, name }: Member): Member => ({ id, name })
  return {
    name,
    added: wanted.filter(({ groups }) => !groups.includes(name)).map(named),
    removed: removed.map(named),
    unmatched: users.filter(({ memberIds }) => !memberIds.some((id) => wantedIds.has(id))).map(({ login }) => login),
  }
}

async function setGroup(session: Session, group: string, members: readonly Member[], isIn: boolean): Promise<void> {
  const ids = members.map(({ id }) => id)
  for (let at = 0; at < ids.length; at += BATCH_COUNT)
    await send(session, 'POST', '/vo/groups', { group, members: ids.slice(at, at + BATCH_COUNT), isIn })
}

async function passwordOf(file: SyncFile, { signal }: Session): Promise<string | undefined> {
  const { 'bind-dn': bindDn, 'password-file': passwordFile } = file
  if (bindDn === undefined) return undefined
  if (passwordFile === undefined && !process.stdin.isTTY)
    throw new RoostError('USAGE', `${bindDn} needs a password`, { hint: 'set `password-file`, or use a terminal' })
  const password = passwordFile
    ? (await readTextFile(passwordFile, PASSWORD_BYTES_MAX)).replace(/\r?\n$/, '')
    : await askPassword(`Password of ${bindDn}: `, signal)
  // Servers may take a bind with an empty password for an anonymous one, and then hide entries (RFC 4513, 5.1.2).
  if (/^[^\r\n]+$/.test(password)) return password
  throw new RoostError(
    'USAGE',
    `the password${passwordFile ? ` in ${passwordFile}` : ''} is empty or has several lines`,
    {
      hint: 'give it on one line, or remove `bind-dn` to search anonymously',
    },
  )
}

function someOf(names: readonly string[]): string {
  const moreCount = names.length - NAMES_SHOWN_MAX
  return oneLine(names.slice(0, NAMES_SHOWN_MAX).join(', ')) + (moreCount > 0 ? ` and ${moreCount} more` : '')
}
