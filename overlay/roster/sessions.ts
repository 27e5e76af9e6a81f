import type { PeerId } from '../env/index.ts'
import { headsOf, inLogOrder, type Logs } from './logs.ts'
import { LIST_COUNT_MAX, type ActOf, type RosterEntry } from './statement.ts'

/**
 * Decides which keys may sign for a member. Sessions and credentials form a tree below the member's first key, and
 * conflicts are settled as between admins (see admins.ts): a logout cuts its target's log, a senior's logout is final,
 * and a junior's holds unless the senior ends that junior too. An admin's logout outranks all others.
 */

/**
 * Each logout of a senior costs every node a walk of the member's logs. This many are applied one at a time, and any
 * others together, so that a member cannot stall the grid by signing thousands.
 */
const SINGLE_CHALLENGES_MAX = 32
/** The walk after which remaining logouts of seniors are ignored. An admin's logout needs no further walk. */
const WALKS_COUNT_MAX = 40

interface Branch {
  /** The name of its log: a session's key, or a credential's statement id. */
  readonly id: string
  readonly member: PeerId
  /** The session that registered this credential, or the credential that this session logged in with. */
  readonly parent: KeyHolder | undefined
  /** When it was created. Undefined for the first key. */
  readonly sinceMs: number | undefined
  /** The earliest expiry on the path from the first key, so that a session cannot prolong itself. */
  readonly expiresAtMs: number
  /** Undefined for the first key. */
  readonly act: ActOf<'credential' | 'login'> | undefined
}

/** A session or a credential. */
export interface KeyHolder extends Branch {
  /** The valid part of its log. */
  readonly entries: readonly RosterEntry[]
  /** The valid admissions by the deputies of its tickets, which the view adds. */
  readonly byDeputies: RosterEntry[]
  /** The statement that ended it. */
  readonly logout: Logout | undefined
}

export interface Logout extends RosterEntry {
  readonly act: ActOf<'logout'>
}

export type SessionState = 'active' | 'ended' | 'expired'

export function isLogout(entry: RosterEntry): entry is Logout {
  return entry.act?.type === 'logout'
}

export function isSession({ act }: KeyHolder): boolean {
  return act?.type !== 'credential'
}

/** Returns whether a session may sign, or a credential may log in, at this time. */
export function sessionState({ act, entries, logout, parent, expiresAtMs }: KeyHolder, wallMs: number): SessionState {
  const ticket = act?.type === 'credential' ? act.ticket : undefined
  if (logout || (ticket && (entries.length > 0 || parent?.logout))) return 'ended'
  return wallMs >= Math.min(expiresAtMs, ticket?.expiresAtMs ?? Infinity) ? 'expired' : 'active'
}

export function descendsFrom({ parent }: KeyHolder, ancestor: KeyHolder): boolean {
  for (let holder = parent; holder; holder = holder.parent) if (holder.id === ancestor.id) return true
  return false
}

/** Builds a logout that keeps what its targets have validly signed so far. */
export function logoutOf(
  member: PeerId,
  targets: readonly KeyHolder[],
  nodes: readonly PeerId[] = [],
): ActOf<'logout'> {
  const keep = headsOf(targets.flatMap(({ entries, byDeputies }) => [...entries, ...byDeputies])).slice(
    0,
    LIST_COUNT_MAX,
  )
  return { type: 'logout', member, ends: targets.map(({ id }) => id), keep, nodes }
}

interface Removals {
  /** The admins' logouts of this member, most senior first. */
  readonly byAdmins: readonly Logout[]
  /** The keys that only an admin or they themselves can log out, so that a lesser login cannot lock an admin out. */
  readonly adminKeys: readonly PeerId[]
  /** If the member has been removed, the heads of their logs that stay valid. */
  readonly keep: readonly string[] | undefined
}

/** Returns a member's sessions and credentials by id, most senior first. */
export function resolveSessions(logs: Logs, member: PeerId, removals: Removals): Map<string, KeyHolder> {
  const upheld = new Map<string, Logout>()
  for (let count = 1; ; count++) {
    const { holders, challenges } = walk(logs, member, removals, upheld)
    if (challenges.length === 0 || count === WALKS_COUNT_MAX) return holders
    for (const logout of count > SINGLE_CHALLENGES_MAX ? challenges.reverse() : challenges.slice(-1))
      addCuts(upheld, logout)
  }
}

/** Records a logout under each of its targets that has none yet. */
function addCuts(cuts: Map<string, Logout>, logout: Logout): void {
  for (const id of logout.act.ends) if (!cuts.has(id)) cuts.set(id, logout)
}

/** Reads the logs in order of seniority. `challenges` are the logouts of seniors not yet applied, most junior last. */
function walk(
  logs: Logs,
  member: PeerId,
  { byAdmins, adminKeys, keep }: Removals,
  upheld: ReadonlyMap<string, Logout>,
): { holders: Map<string, KeyHolder>; challenges: Logout[] } {
  const holders = new Map<string, KeyHolder>()
  const bySeniors = new Map<string, Logout>()
  for (const logout of byAdmins) if (logout.act.member === member) addCuts(bySeniors, logout)
  const challenges: Logout[] = []
  const stack: Branch[] = [
    { id: member, member, parent: undefined, sinceMs: undefined, expiresAtMs: Infinity, act: undefined },
  ]
  for (let branch = stack.pop(); branch; branch = stack.pop()) {
    const { id } = branch
    if (holders.has(id)) continue
    const endsIt = ({ act }: Logout): boolean => act.member === member && act.ends.includes(id)
    const cut = adminKeys.includes(id) ? byAdmins.find(endsIt) : (bySeniors.get(id) ?? upheld.get(id))
    let entries = within(inLogOrder(logs.read(id, keep)), cut && logs.read(id, cut.act.keep))
    const own = entries.filter(isLogout).find(endsIt)
    entries = within(entries, own && logs.read(id, [own.id]))
    for (const logout of entries.filter(isLogout)) {
      if (logout.act.member !== member) continue
      addCuts(bySeniors, logout)
      if (
        logout.act.ends.some(
          (senior) => holders.has(senior) && !adminKeys.includes(senior) && !holders.get(senior)?.logout,
        )
      )
        challenges.push(logout)
    }
    const holder = { ...branch, entries, byDeputies: [], logout: own ?? cut }
    holders.set(id, holder)
    for (const entry of entries.toReversed()) stack.push(...branchOf(entry, holder))
  }
  return { holders, challenges }
}

function within(entries: RosterEntry[], kept: readonly RosterEntry[] | undefined): RosterEntry[] {
  const set = kept && new Set(kept)
  return set ? entries.filter((entry) => set.has(entry)) : entries
}

function branchOf({ id, act, statement }: RosterEntry, parent: KeyHolder): Branch[] {
  const { member, expiresAtMs } = parent
  const common = { member, parent, sinceMs: statement.atMs }
  if (act?.type === 'login')
    return [{ ...common, id: act.key, act, expiresAtMs: Math.min(expiresAtMs, act.expiresAtMs ?? Infinity) }]
  return act?.type === 'credential' && act.member === member ? [{ ...common, id, act, expiresAtMs }] : []
}
