import { RoostError, shape, type SortedTable } from '../../../overlay/index.ts'
import { posixError } from './posix.ts'

/** The limits on groups per volume and members per group. Either list fits in one reply. */
export const GROUPS_COUNT_MAX = 1_000
export const GROUP_MEMBERS_COUNT_MAX = 1_000

export const groupName = shape.text(32)

/**
 * The groups that files can belong to. As in AFS, users manage them without the grid's administrator: each volume has
 * its own. A group exists as long as it has members.
 */
export class MemberGroups {
  readonly #rows: SortedTable<readonly number[]>

  constructor(rows: SortedTable<readonly number[]>) {
    this.#rows = rows
  }

  get names(): readonly string[] {
    return Array.from(this.#rows.entriesFrom(''), ([name]) => name)
  }

  /** Returns the members of a group. Throws `EINVAL` if the group does not exist. */
  membersOf(name: string): readonly number[] {
    const members = this.#rows.get(name)
    if (members) return members
    throw new RoostError('EINVAL', `this volume has no group ${name}`, {
      hint: 'list groups with `roost fs group VOLUME`, or create one with `roost fs group VOLUME NAME MEMBER`',
    })
  }

  change(name: string, { given, gone }: Record<'given' | 'gone', readonly number[]>): void {
    if (!/^[a-z][a-z0-9_-]*$/.test(name))
      throw posixError('EINVAL', `group ${name}`, 'a group name must start with a-z and contain only a-z, 0-9, - and _')
    const before = this.#rows.get(name)
    const members = [...new Set([...(before ?? []), ...given])].filter((member) => !gone.includes(member))
    if (members.length > GROUP_MEMBERS_COUNT_MAX || (!before && this.#rows.size === GROUPS_COUNT_MAX))
      throw posixError(
        'EDQUOT',
        `group ${name}`,
        `a volume can have at most ${GROUPS_COUNT_MAX} groups of ${GROUP_MEMBERS_COUNT_MAX} members`,
      )
    if (members.length > 0) this.#rows.set(name, members)
    else this.#rows.delete(name)
  }
}
