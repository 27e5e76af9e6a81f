import { RoostError, shape, type SortedTable } from '../../../overlay/index.ts'
import { posixError } from './posix.ts'

/** Of one volume, and of one group: all of either fit into an answer. */
export const GROUPS_COUNT_MAX = 1_000
export const GROUP_MEMBERS_COUNT_MAX = 1_000

export const groupName = shape.text(32)

/**
 * Groups of members, to which files can belong. They are a volume's own, as those of AFS are their maker's: nobody has to ask who runs the
 * grid. One is there as long as somebody is in it.
 */
export class MemberGroups {
  readonly #rows: SortedTable<readonly number[]>

  constructor(rows: SortedTable<readonly number[]>) {
    this.#rows = rows
  }

  get names(): readonly string[] {
    return Array.from(this.#rows.entriesFrom(''), ([name]) => name)
  }

  /** `EINVAL` where there is none of this name. */
  membersOf(name: string): readonly number[] {
    const members = this.#rows.get(name)
    if (members) return members
    throw new RoostError('EINVAL', `this volume has no group ${name}`, {
      hint: '`roost fs group VOLUME` lists those that it has; `roost fs group VOLUME NAME MEMBER` makes one',
    })
  }

  change(name: string, { given, gone }: Record<'given' | 'gone', readonly number[]>): void {
    if (!/^[a-z][a-z0-9_-]*$/.test(name))
      throw posixError('EINVAL', `group ${name}`, 'its name is a letter of a-z, and then more of them, digits, - and _')
    const before = this.#rows.get(name)
    const members = [...new Set([...(before ?? []), ...given])].filter((member) => !gone.includes(member))
    if (members.length > GROUP_MEMBERS_COUNT_MAX || (!before && this.#rows.size === GROUPS_COUNT_MAX))
      throw posixError(
        'EDQUOT',
        `group ${name}`,
        `a volume has up to ${GROUPS_COUNT_MAX} groups of ${GROUP_MEMBERS_COUNT_MAX} members`,
      )
    if (members.length > 0) this.#rows.set(name, members)
    else this.#rows.delete(name)
  }
}
