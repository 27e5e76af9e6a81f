import { shape, type Shape } from '../env/index.ts'
import { nearest, RoostError } from '../error/index.ts'

/** The allowed users of a queue or a reservation: member ids, and groups as `group:NAME`. */
export type AccessList = readonly string[]

export const ACCESS_LIST_BOUNDS = { countMax: 100, charsMax: 128 }
export const accessListShape: Shape<AccessList> = shape.list(
  shape.text(ACCESS_LIST_BOUNDS.charsMax),
  ACCESS_LIST_BOUNDS.countMax,
)

const GROUP_PREFIX = 'group:'

/** Returns whether a list names a member or one of the member's groups. */
export function grantsAccess(list: AccessList | undefined, member: string, groups: readonly string[] = []): boolean {
  return list !== undefined && (list.includes(member) || groups.some((group) => list.includes(GROUP_PREFIX + group)))
}

/**
 * Resolves the names that a user typed. Members choose their own names, so a group wins over a member of the same name.
 * Throws `MEMBER_NOT_FOUND` or `ID_AMBIGUOUS`.
 */
export async function resolveAccessList(
  names: readonly string[],
  groups: readonly string[],
  memberIdOf: (name: string) => string | Promise<string>,
): Promise<string[]> {
  const resolve = async (name: string): Promise<string> => {
    const group = name.startsWith(GROUP_PREFIX) ? name.slice(GROUP_PREFIX.length) : name
    if (groups.includes(group)) return GROUP_PREFIX + group
    try {
      return await memberIdOf(name)
    } catch (cause) {
      if (!(cause instanceof RoostError) || cause.code !== 'MEMBER_NOT_FOUND') throw cause
      const guess = nearest(group, groups)
      throw new RoostError('MEMBER_NOT_FOUND', `there is no group or member "${name}"`, {
        hint: guess ? `did you mean ${guess}?` : 'list them with `roost vo members`',
      })
    }
  }
  return [...new Set(await Promise.all(names.map(resolve)))]
}
