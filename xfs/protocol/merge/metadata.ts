import { equals } from 'uint8arrays/equals'
import { isSameSharing, modeUnder, type Entry, type EntryAccess } from '../catalog/index.ts'
import type { Branch } from './branch.ts'

/** Compares and merges what entries have besides their contents. */

const STICKY = 0o1000

/** An entry, or only its access. */
type Accessible = EntryAccess & Partial<Pick<Entry, 'type'>>

/** The changes that give a live entry a branch's metadata. */
export interface MetadataChanges {
  readonly access?: EntryAccess
  readonly attributes?: NonNullable<Entry['attributes']>
  readonly modifiedMs?: number
}

/** A file has only an owner and a mode. The group and ACL in its entry are its directory's. */
export function accessOf({ type, mode, owner, group, members, defaults }: Accessible): EntryAccess {
  if (type === 'file' || type === 'link') return { mode, owner }
  return { mode, owner, ...(group && { group }), ...(members && { members }), ...(defaults && { defaults }) }
}

export function hasSameAccess(one: Accessible, other: Accessible): boolean {
  return (
    one.mode === other.mode &&
    one.owner === other.owner &&
    hasSameClasses(one, other) &&
    one.defaults?.mode === other.defaults?.mode &&
    isSameSharing(one.defaults ?? {}, other.defaults ?? {})
  )
}

/** Ignores the time of a directory, which follows from its contents. */
export function hasSameMetadata(one: Entry, other: Entry): boolean {
  const isSameTime = one.type === 'directory' || one.modifiedMs === other.modifiedMs
  return isSameTime && hasSameAccess(one, other) && hasSameAttributes(one, other)
}

/** Returns the parts of the metadata that only the branch has changed. */
export function metadataChanges(base: Entry, now: Entry, live: Entry): MetadataChanges {
  const isTouched = now.type === 'file' && now.modifiedMs !== base.modifiedMs && live.modifiedMs === base.modifiedMs
  return {
    ...(!hasSameAccess(base, now) && hasSameAccess(base, live) && { access: accessOf(now) }),
    ...(!hasSameAttributes(base, now) && hasSameAttributes(base, live) && { attributes: now.attributes ?? {} }),
    ...(isTouched && { modifiedMs: now.modifiedMs }),
  }
}

/** Reports whether both sides have changed who may use an entry, or its attributes, in different ways. */
export function hasMetadataConflict(base: Entry, now: Entry, live: Entry): boolean {
  return hasAccessConflict(base, now, live) || haveDiverged(hasSameAttributes, base, now, live)
}

export function hasAccessConflict(base: Entry, now: Entry, live: Entry): boolean {
  return haveDiverged(hasSameAccess, base, now, live)
}

function haveDiverged(isSame: (one: Entry, other: Entry) => boolean, base: Entry, now: Entry, live: Entry): boolean {
  return !isSame(base, now) && !isSame(base, live) && !isSame(now, live)
}

/**
 * Returns the live access without the rights that the branch's withholds. If their groups or ACLs differ, the live ones
 * stay, but give only what the branch has given to everyone.
 */
export function intersection(live: Entry, now: Entry): EntryAccess {
  const limit = modeUnder(accessOf(live), accessOf(now))
  return { ...accessOf(live), mode: (live.mode & limit) | ((live.mode | now.mode) & STICKY) }
}

/** Returns an entry that lets nobody but its owner do anything that `limit` forbids. */
export function narrowed<One extends Entry>(entry: One, limit: Entry): One {
  return hasSameClasses(entry, limit)
    ? { ...entry, mode: entry.mode & (limit.mode | STICKY | 0o700) }
    : asPrivate(entry)
}

export function privateAccess({ mode, owner }: EntryAccess): EntryAccess {
  return { mode: mode & 0o700, owner }
}

export function withAccess<One extends Entry>(entry: One, access: EntryAccess): One {
  return { ...entry, group: undefined, members: undefined, defaults: undefined, ...access }
}

/** Closes an entry to all but its owner. The mode of a link means nothing. */
export function asPrivate<One extends Entry>(entry: One): One {
  return entry.type === 'link' ? entry : withAccess(entry, privateAccess(entry))
}

/** Closes an entry to all but the author of a branch, because the live side may have hidden what it holds. */
export function privateTo<One extends Entry>({ author }: Pick<Branch, 'author'>, entry: One): One {
  return asPrivate({ ...entry, owner: author ?? entry.owner })
}

/** Reports whether a live directory might show its contents to a member from whom the branch's directory hid them. */
export function exposes(live: EntryAccess, now: EntryAccess): boolean {
  const isPublic = (now.mode & 0o005) === 0o005 && isSameSharing(now, {})
  if (isPublic) return false
  return live.owner !== now.owner || !hasSameClasses(live, now) || (live.mode & ~now.mode & 0o055) !== 0
}

/** Reports whether the bits for the group and for others apply to the same members. */
function hasSameClasses(one: Accessible, other: Accessible): boolean {
  return isSameSharing(accessOf(one), accessOf(other))
}

function hasSameAttributes({ attributes: one = {} }: Entry, { attributes: other = {} }: Entry): boolean {
  const entries = Object.entries(one)
  return (
    entries.length === Object.keys(other).length &&
    entries.every(([name, value]) => Object.hasOwn(other, name) && equals(value, other[name]!))
  )
}
