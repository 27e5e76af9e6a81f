import { isDeepStrictEqual } from 'node:util'
import { commonMode } from '../protocol/index.ts'
import type { FileMetadata } from '../service/trees/index.ts'
import type { CopyRules } from './copy-rules.ts'
import type { Described } from './replace.ts'
import { keptMode, type TreeEntry } from './tree.ts'

/** Limits the permissions of a copy between entries of volumes, whose groups and ACLs may differ. */

type Rights = Pick<TreeEntry, 'mode' | 'group' | 'members'>

/**
 * Returns the permissions with which `source` updates `existing` without opening it to more members, and whether they
 * are stricter than its own. With `isExtended`, the source brings its owner, group and ACLs.
 */
export function limitedBy<Source extends Described>(
  source: Source,
  existing: TreeEntry,
  { isExtended, isMirror }: Pick<CopyRules, 'isExtended' | 'isMirror'>,
): { readonly limited: Source; readonly isStricter: boolean } {
  if (isExtended) {
    const limited = narrowedTo(source, existing)
    return { limited, isStricter: !hasSamePermissions(source, limited) }
  }
  const mode = keptMode(source, existing, isMirror)
  return { limited: { ...source, mode }, isStricter: (source.mode & ~mode & 0o077) !== 0 }
}

export function hasSamePermissions(one: Described, other: Described): boolean {
  const isSame = one.mode === other.mode && one.owner === other.owner && hasSameLists(one, other)
  return isSame && isDeepStrictEqual(one.defaults, other.defaults)
}

/**
 * Returns `source` with permissions that give no other member more than `existing` does. If they had to change, they
 * also give nobody more than `source` does.
 */
function narrowedTo<Source extends Described>(source: Source, existing: TreeEntry): Source {
  // A file that stays readable may become executable again.
  const limit =
    source.type === 'file' ? { ...existing, mode: existing.mode | ((existing.mode & 0o044) >> 2) } : existing
  const defaultsOf = ({ defaults, group }: Described): Rights => ({ mode: 0o755, ...defaults, group })
  const { defaults } = givesMore(defaultsOf(source), defaultsOf(existing)) ? existing : source
  const sticky = source.type === 'directory' && source.mode & 0o022 ? existing.mode & 0o1000 : 0
  const mode = source.mode | sticky
  if (source.owner === existing.owner && !givesMore(source, limit)) return { ...source, mode, defaults }
  const { owner, group, members } = existing
  const allowed = hasSameLists(source, existing) ? mode : commonMode(mode, source.members)
  return { ...source, owner, group, members, defaults, mode: allowed & (limit.mode | ~0o077) }
}

/**
 * Returns the mode for a copy that does not get its source's group and ACL. The rights that were meant for those do not
 * pass to another group, unless the `existing` entry has them already, and those whom they shut out stay out. A new
 * entry inherits from `directory`.
 */
export function modeWithoutLists(source: TreeEntry, existing?: TreeEntry, directory?: TreeEntry): number {
  const { group, members } = existing ?? { group: directory?.group, members: directory?.defaults?.members }
  const isSame = hasAcl(source) ? hasSameLists(source, { group, members }) : (source.group ?? group) === group
  if (isSame) return source.mode
  // The group bits mean nothing without a group or an ACL.
  const unused = group === undefined && !hasAcl({ members }) ? 0o070 : 0
  return commonMode(source.mode, source.members) | (source.mode & (unused | (existing?.mode ?? 0)) & 0o070)
}

/** Reports whether an entry is readable by members whom a refused change of its mode would have shut out. */
export function staysReadable(entry: Pick<Rights, 'mode'>, { mode = entry.mode }: FileMetadata): boolean {
  return (entry.mode & ~mode & 0o044) !== 0
}

/** Returns the rights of the members of an entry's group who are not named in its ACL. */
export function groupRightsOf(entry: Omit<Rights, 'group'>): number {
  return (hasAcl(entry) ? (entry.members?.['group'] ?? 0) : 7) & (entry.mode >> 3) & 7
}

/** Reports whether anyone but the owner could have a right under `one` that they lack under `other`. */
function givesMore(one: Rights, other: Rights): boolean {
  const named = Object.keys({ ...one.members, ...other.members }).filter((key) => key !== 'group')
  const memberships = [[], [one.group], [other.group], [one.group, other.group]]
  return ['', ...named].some((member) =>
    memberships.some((groups) => (rightsOf(one, member, groups) & ~rightsOf(other, member, groups)) !== 0),
  )
}

function rightsOf(entry: Rights, member: string, groups: readonly (string | undefined)[]): number {
  const named = entry.members?.[member]
  if (named !== undefined) return named & (entry.mode >> 3) & 7
  return entry.group !== undefined && groups.includes(entry.group) ? groupRightsOf(entry) : entry.mode & 7
}

function hasSameLists(one: Omit<Rights, 'mode'>, other: Omit<Rights, 'mode'>): boolean {
  return one.group === other.group && isDeepStrictEqual(one.members ?? {}, other.members ?? {})
}

function hasAcl({ members = {} }: Pick<Rights, 'members'>): boolean {
  return Object.keys(members).length > 0
}
