import type { UnitUser } from './isolation/index.ts'

/** The range of ids that a root daemon assigns to units, as both user and group id. */
export interface UserIds {
  readonly first: number
  readonly last: number
}

/**
 * The default range. Distributions and systemd leave it unused (systemd's docs/UIDS-GIDS.md, 0x70000000 to 0x7FFFFFFF),
 * and it has more ids than a node keeps units.
 */
export const USER_IDS_DEFAULT: UserIds = { first: 1_900_000_000, last: 1_900_065_535 }

/** Parses `FIRST-LAST`. Returns undefined if the range is invalid or includes root. */
export function parseUserIds(text: unknown): UserIds | undefined {
  const [, first, last] = (typeof text === 'string' && /^(\d{1,10})-(\d{1,10})$/.exec(text)) || []
  const ids = { first: Number(first), last: Number(last) }
  // The highest id is reserved: chown(2) reads it as "no change".
  return ids.first > 0 && ids.first <= ids.last && ids.last < 2 ** 32 - 1 ? ids : undefined
}

/** The assignment of a user id to a member. It lasts while the member's units have files on this node. */
export interface UserAssignment {
  readonly owner: string
  readonly user: UnitUser | undefined
}

/**
 * Returns the user for a member's units, or undefined if no id is free. An id is reassigned only after all its files
 * are gone, so the unit directories are the record of assignments.
 */
export function userFor(owner: string, ids: UserIds, assignments: Iterable<UserAssignment>): UnitUser | undefined {
  const taken = new Set<number>()
  for (const assignment of assignments) {
    if (assignment.user === undefined) continue
    const { uid, gid } = assignment.user
    if (assignment.owner === owner && isAmong(uid, ids)) return { uid, gid }
    taken.add(uid)
  }
  for (let uid = ids.first; uid <= ids.last; uid++) if (!taken.has(uid)) return { uid, gid: uid }
  return undefined
}

function isAmong(uid: number, { first, last }: UserIds): boolean {
  return uid >= first && uid <= last
}
