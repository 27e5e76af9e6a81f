import { shape, type ShapeOf } from '../../../overlay/index.ts'
import type { Inode } from './rows.ts'

/** What somebody wants to do with an inode, as a bit of its mode. */
export const RIGHTS = { read: 4, write: 2, enter: 1 } as const
export type Right = keyof typeof RIGHTS

export const STICKY = 0o1000

/** Members that one list may name. */
export const ACCESS_COUNT_MAX = 32

export const GROUP = 'group'

const rights = shape.integer(0, 7)
/** What single members may do, by their numbers in a catalog, or by their ids where they are told; under `GROUP` the group of the file. */
export const memberRights = shape.table(rights, { countMax: ACCESS_COUNT_MAX, keyCharsMax: 64 })
export type MemberRights = ShapeOf<typeof memberRights>

/** What is new in a directory begins with: nine bits of a mode, and members. */
export const defaultAccess = shape.record({ mode: shape.integer(0, 0o777), members: memberRights })
export type DefaultAccess = ShapeOf<typeof defaultAccess>

/** One change of a list, in the terms of POSIX.1e; `default`: of the one that what is new in a directory begins with. */
export const accessChange = shape.record({
  of: shape.oneOf('owner', 'member', 'group', 'mask', 'other'),
  member: shape.optional(shape.peerId),
  isDefault: shape.boolean,
  /** Without them it goes: a member from a list, or with `mask` the whole list. */
  rights: shape.optional(rights),
})
export type AccessChange = ShapeOf<typeof accessChange>

/**
 * Whether a member may do that, as POSIX.1e has it (draft 17, 23.1.5): its owner goes by the owner's bits; who is named in its list, and then who is in its group, by what stands there and no
 * more than the mask; everybody else by the bits of others. The middle digit of the mode is the mask, and without a list what the group may do.
 */
export function mayUse({ owner, mode, members = {} }: Inode, { by, isInGroup }: Asker, right: Right): boolean {
  const named = members[by] ?? (isInGroup ? groupRights({ mode, members }) : undefined)
  const bits = by === owner ? mode >> 6 : named === undefined ? mode : named & (mode >> 3)
  return (bits & RIGHTS[right]) !== 0
}

interface Asker {
  readonly by: number
  /** In that of the inode. */
  readonly isInGroup: boolean
}

/** Before the mask. */
function groupRights({ mode, members }: DefaultAccess): number {
  return Object.keys(members).length === 0 ? (mode >> 3) & 7 : (members[GROUP] ?? 0)
}

export type Access = Pick<Inode, 'mode' | 'members' | 'defaults' | 'group'>
type NumberedChange = Omit<AccessChange, 'member'> & { readonly member?: number }

/**
 * What something new is given by the directory in which it is made: its group, as on BSD, and its default list. Nobody may more than its maker wants. Of the middle digit only counts that there is one: how much of it is there, of 0644, was said
 * of groups.
 */
export function inherited({ defaults, group }: Inode, { type, mode }: Pick<Inode, 'type' | 'mode'>): Access {
  if (!defaults || type === 'link') return { mode, ...(group && { group }) }
  const wanted = (mode & 0o070) === 0 ? mode : mode | 0o070
  const given = { mode: wanted & (~0o777 | defaults.mode), members: defaults.members, ...(group && { group }) }
  return type === 'directory' ? { ...given, defaults } : given
}

/** A list after some changes. As with `setfacl`, the mask then lets through all that members are given, unless it is given itself. */
export function changedAccess(
  { mode, members = {}, defaults, group }: Access,
  changes: readonly NumberedChange[],
): Required<Pick<Access, 'mode' | 'members'>> & Access {
  const ofDefaults = changes.filter(({ isDefault }) => isDefault)
  const own = changedList(
    { mode, members },
    changes.filter(({ isDefault }) => !isDefault),
    group,
  )
  if (ofDefaults.length === 0) return { ...own, ...(defaults && { defaults }) }
  if (ofDefaults.some(isEnd)) return own
  // The first entry brings along what every list has.
  const first = { mode: mode & 0o777, members: group ? { [GROUP]: groupRights(own) } : {} }
  return { ...own, defaults: changedList(defaults ?? first, ofDefaults, group) }
}

const SHIFTS = { owner: 6, mask: 3, other: 0 } as const

function changedList(
  list: { readonly mode: number; readonly members: MemberRights },
  changes: readonly NumberedChange[],
  group: string | undefined,
): { readonly mode: number; readonly members: MemberRights } {
  const members = changes.some(isEnd) ? {} : { ...list.members }
  let { mode } = list
  const set = (of: keyof typeof SHIFTS, bits: number): void =>
    void (mode = (mode & ~(7 << SHIFTS[of])) | (bits << SHIFTS[of]))
  // The group gains nothing where the middle digit becomes a mask, or ceases to be one.
  if (group && changes.some(isEnd)) set('mask', groupRights(list) & (mode >> 3))
  if (group && changes.some((change) => change.of === 'member' || (change.of === 'mask' && !isEnd(change))))
    members[GROUP] = groupRights({ mode, members })
  for (const { of, member, rights: given } of changes)
    if (of === 'member' && given === undefined) delete members[member!]
    else if (of === 'member') members[member!] = given!
    else if (of === 'group') members[GROUP] = given ?? 0
    else if (given !== undefined) set(of, given)
  const all = Object.values(members)
  const isMasked = changes.some(({ of, rights: given }) => of === 'mask' && given !== undefined)
  if (all.length > 0 && !isMasked && changes.some(({ of }) => of === 'member' || of === 'group'))
    set(
      'mask',
      all.reduce((sum, bits) => sum | bits),
    )
  return { mode, members }
}

function isEnd({ of, rights: given }: NumberedChange): boolean {
  return of === 'mask' && given === undefined
}
