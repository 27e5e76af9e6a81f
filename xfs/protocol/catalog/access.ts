import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { groupName } from './member-groups.ts'
import type { Inode } from './rows.ts'

/**
 * A file is shared like the directory that it is in, less what its own mode withholds. Groups and ACLs are set only on
 * directories, as in AFS, so an owner and a mode are all that a program needs to copy a file.
 */

/** The permission bits for each kind of access to an inode. */
export const RIGHTS = { read: 4, write: 2, enter: 1 } as const
export type Right = keyof typeof RIGHTS

export const STICKY = 0o1000

/** The mode of the root of a volume that has not been shared. */
export const PRIVATE_MODE = 0o700

/** The maximum number of members in one ACL. */
export const ACCESS_COUNT_MAX = 32

export const GROUP = 'group'

const rights = shape.integer(0, 7)
/**
 * ACL entries, keyed by member number inside the catalog and by member id in replies. The key `GROUP` is the file's
 * group.
 */
export const memberRights = shape.table(rights, { countMax: ACCESS_COUNT_MAX, keyCharsMax: 64 })
export type MemberRights = ShapeOf<typeof memberRights>

/** A directory's default ACL, which new entries inherit: nine mode bits and the member entries. */
export const defaultAccess = shape.record({ mode: shape.integer(0, 0o777), members: memberRights })
export type DefaultAccess = ShapeOf<typeof defaultAccess>

/** What a file had before files came to be shared like their directories, if that has taken rights from anyone. */
export const formerAccess = shape.record({
  mode: shape.integer(0, 0o7777),
  group: shape.optional(groupName),
  members: shape.optional(memberRights),
})
export type FormerAccess = ShapeOf<typeof formerAccess>

/** One change to an ACL, in POSIX.1e terms. `isDefault` selects the directory's default ACL. */
export const accessChange = shape.record({
  of: shape.oneOf('owner', 'member', 'group', 'mask', 'other'),
  member: shape.optional(shape.peerId),
  isDefault: shape.boolean,
  /** If absent, removes the member's entry, or the whole ACL if `of` is `mask`. */
  rights: shape.optional(rights),
})
export type AccessChange = ShapeOf<typeof accessChange>

/**
 * Checks access as in POSIX.1e (draft 17, 23.1.5). The owner gets the owner bits. A member named in the ACL, or failing
 * that a member of the file's group, gets the rights of that entry limited by the mask. Everyone else gets the bits for
 * others. The mode's group bits are the mask if there is an ACL, and the group's rights otherwise.
 */
export function mayUse({ owner, mode, members = {} }: Permissions, { by, isInGroup }: Asker, right: Right): boolean {
  const named = members[by] ?? (isInGroup ? groupRights({ mode, members }) : undefined)
  const bits = by === owner ? mode >> 6 : named === undefined ? mode : named & (mode >> 3)
  return (bits & RIGHTS[right]) !== 0
}

export type Permissions = Pick<Inode, 'owner' | 'mode' | 'group' | 'members'>

interface Asker {
  readonly by: number
  /** Whether the member belongs to the inode's group. */
  readonly isInGroup: boolean
}

/** Returns the group's rights before the mask is applied. */
export function groupRights({ mode, members }: DefaultAccess): number {
  return Object.keys(members).length === 0 ? (mode >> 3) & 7 : (members[GROUP] ?? 0)
}

/** Whom the group bits of a mode are for. */
export interface Sharing {
  readonly group?: string | undefined
  readonly members?: MemberRights | undefined
}

/** Returns the group and the ACL that a directory's files have. That is its default ACL, if it has one. */
export function sharingIn({ group, members: own, defaults }: Inode): Pick<Inode, 'group' | 'members'> {
  const members = defaults?.members ?? own ?? {}
  return { ...(group && { group }), ...(Object.keys(members).length > 0 && { members }) }
}

export function isSameSharing(one: Sharing, other: Sharing): boolean {
  if (one.group !== other.group) return false
  if (one.members === other.members) return true
  const keys = Object.keys({ ...one.members, ...other.members })
  return keys.every((key) => one.members?.[key] === other.members?.[key])
}

/** Returns the mode that gives nobody more under another sharing: unless it is the same, only what everyone had. */
export function modeUnder(sharing: Sharing, source: Sharing & { readonly mode: number }): number {
  const { mode, members = {} } = source
  if (isSameSharing(source, sharing)) return mode
  const common = Object.values(members).reduce((bits, entry) => bits & entry, mode & (mode >> 3) & 7)
  return (mode & ~0o077) | (common << 3) | common
}

/** Closes a mode to the group and to others if `sourceMode` is closed to them. */
export function closedLike(mode: number, sourceMode: number): number {
  return mode & ~((sourceMode & 0o070 ? 0 : 0o070) | (sourceMode & 0o007 ? 0 : 0o007))
}

/**
 * How a copy's mode follows its source's. Other members never gain a right. An `update` closes it as `closedLike` does. A
 * `mirror` also drops the single rights that the source lacks, except those of a group or an ACL. A `restore` drops all.
 */
export const copyKind = shape.oneOf('update', 'mirror', 'restore')
export type CopyKind = ShapeOf<typeof copyKind>

/** Returns the mode that an entry gets from a source with this mode. */
export function copiedMode(
  sourceMode: number,
  copy: Sharing & { readonly type: string; readonly mode: number },
  kind: CopyKind,
): number {
  const isShared = copy.group !== undefined || Object.keys(copy.members ?? {}).length > 0
  const spared = { update: 0o077, mirror: isShared ? 0o070 : 0, restore: 0 }[kind]
  const mode = (sourceMode & ~0o077) | (closedLike(copy.mode, sourceMode) & (sourceMode | spared) & 0o077)
  // The sticky bit stops those who can write from removing each other's entries.
  if (copy.type === 'directory') return mode & 0o022 ? mode | (copy.mode & STICKY) : mode
  // Execute bits follow the source, for those who can read the file anyway.
  return sourceMode & 0o111 ? mode | (sourceMode & 0o011 & (mode >> 2)) : mode & ~0o011
}

/** The group and ACLs of a directory that is being copied. The group counts only in its own volume. */
export const directoryModel = shape.record({
  volume: shape.text(64),
  group: shape.optional(groupName),
  members: shape.optional(memberRights),
  defaults: shape.optional(defaultAccess),
})
export type DirectoryModel = ShapeOf<typeof directoryModel>

/** Returns the model for a copy of a directory, unless it has no group or ACL. The copy then inherits as usual. */
export function modelOf(
  { group, members = {}, defaults }: Sharing & { readonly defaults?: DefaultAccess | undefined },
  volume: string,
): DirectoryModel | undefined {
  const own = {
    ...(group && { group }),
    ...(Object.keys(members).length > 0 && { members }),
    ...(defaults && { defaults }),
  }
  return Object.keys(own).length > 0 ? { volume, ...own } : undefined
}

export type Access = Pick<Inode, 'mode' | 'members' | 'defaults' | 'group'>
type NumberedChange = Omit<AccessChange, 'member'> & { readonly member?: number }

/**
 * Returns what a new inode inherits from its directory: the group, as on BSD, and the default ACL. The requested mode
 * limits the result. A mode such as 0644 has been through the umask and is not meant as a mask, so if any group bit is
 * set, the owner's bits count too.
 */
export function inherited({ defaults, group }: Inode, { type, mode }: Pick<Inode, 'type' | 'mode'>): Access {
  if (!defaults || type === 'link') return { mode, ...(group && { group }) }
  const wanted = (mode & 0o070) === 0 ? mode : mode | ((mode >> 3) & 0o070)
  const given = { mode: wanted & (~0o777 | defaults.mode), members: defaults.members, ...(group && { group }) }
  return type === 'directory' ? { ...given, defaults } : given
}

/**
 * Applies changes to an ACL. Like `setfacl`, recalculates the mask to cover all entries unless the mask is set
 * explicitly.
 */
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
  // A new default ACL starts with the directory's owner, group and other entries.
  const first = { mode: mode & 0o777, members: group ? { [GROUP]: groupRights(own) } : {} }
  return { ...own, defaults: changedList(defaults ?? first, ofDefaults, group) }
}

/** Returns the changes that turn an entry without an ACL into one with this list. `group` is the entry's group. */
export function accessChangesFor(
  list: DefaultAccess,
  { isDefault, group }: { readonly isDefault: boolean; readonly group: string | undefined },
): AccessChange[] {
  const { [GROUP]: ofGroup, ...named } = list.members
  return [
    ...Object.entries(named).map(([member, given]) => ({ of: 'member' as const, member, rights: given })),
    ...(group !== undefined || ofGroup !== undefined ? [{ of: 'group' as const, rights: groupRights(list) }] : []),
    ...(['owner', 'mask', 'other'] as const).map((of) => ({ of, rights: (list.mode >> SHIFTS[of]) & 7 })),
  ].map((change) => ({ ...change, isDefault }))
}

/**
 * Completes changes that remove the ACL of an entry without a group, so that the mask does not stay as the group bits.
 * Without a group entry, a later group gets the rights of others. `changedAccess` cannot do this, because all replicas
 * must compute the same mode.
 */
export function withoutStrayMask(
  { mode, members = {}, group }: Pick<Access, 'mode' | 'members' | 'group'>,
  changes: readonly AccessChange[],
): readonly AccessChange[] {
  const own = changes.filter(({ isDefault }) => !isDefault)
  const setsMask = own.some(({ of, rights: given }) => of === 'mask' && given !== undefined)
  if (group || setsMask || Object.keys(members).length === 0) return changes
  if (Object.keys(changedList({ mode, members }, own, group).members).length > 0) return changes
  return [...changes, { of: 'mask', isDefault: false, rights: (members[GROUP] ?? mode) & (mode >> 3) & 7 }]
}

const SHIFTS = { owner: 6, mask: 3, other: 0 } as const

function changedList(
  list: { readonly mode: number; readonly members: MemberRights },
  changes: readonly (NumberedChange | AccessChange)[],
  group: string | undefined,
): { readonly mode: number; readonly members: MemberRights } {
  const members = changes.some(isEnd) ? {} : { ...list.members }
  let { mode } = list
  const set = (of: keyof typeof SHIFTS, bits: number): void =>
    void (mode = (mode & ~(7 << SHIFTS[of])) | (bits << SHIFTS[of]))
  // The group must not gain rights when the mode's group bits start or stop being a mask.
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

function isEnd({ of, rights: given }: Pick<AccessChange, 'of' | 'rights'>): boolean {
  return of === 'mask' && given === undefined
}
