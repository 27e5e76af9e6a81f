import { shape, type Shape } from '../env/index.ts'
import { nearest, RoostError } from '../error/index.ts'

/** Those who may use something: member ids, groups as `group:NAME`, and `EVERYONE`. */
export type AccessList = readonly string[]

export const ACCESS_LIST_BOUNDS = { countMax: 100, charsMax: 128 }
export const accessListShape: Shape<AccessList> = shape.list(
  shape.text(ACCESS_LIST_BOUNDS.charsMax),
  ACCESS_LIST_BOUNDS.countMax,
)

const GROUP_PREFIX = 'group:'
/** Stands for all members, present and future. */
export const EVERYONE = 'everyone'

/** A member or a group or, with neither, everyone. */
export interface Grantee {
  readonly member?: string
  readonly group?: string
}

export function accessEntryOf({ member, group }: Grantee): string {
  return member ?? (group === undefined ? EVERYONE : GROUP_PREFIX + group)
}

export function granteeOf(entry: string): Grantee {
  if (entry === EVERYONE) return {}
  return entry.startsWith(GROUP_PREFIX) ? { group: entry.slice(GROUP_PREFIX.length) } : { member: entry }
}

/** Returns the names in a list, as a user would type them. */
export function accessNames(list: AccessList, nameOf: (member: string) => string): string[] {
  return list.map((entry) => (granteeOf(entry).member === undefined ? entry : nameOf(entry)))
}

/** Returns whether a list names a member, one of the member's groups, or everyone. */
export function grantsAccess(list: AccessList | undefined, member: string, groups: readonly string[] = []): boolean {
  const entries = [EVERYONE, member, ...groups.map((group) => GROUP_PREFIX + group)]
  return list !== undefined && entries.some((entry) => list.includes(entry))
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
    if (name === EVERYONE) return EVERYONE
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
