import { isDeepStrictEqual } from 'node:util'
import { copiedMode, isSameSharing, modeUnder, type CopyKind, type Sharing } from '../protocol/index.ts'
import type { FileMetadata } from '../service/trees/index.ts'
import type { Tree, TreeEntry } from './tree.ts'

/** Works out which metadata a copy still needs. A volume's catalog decides what becomes of a source's mode. */

export type Described = Omit<TreeEntry, 'inode' | 'linksCount' | 'name' | 'path'>

export interface MetadataRules {
  /** Whether the copy also gets the owner, the attributes, and a directory's group and ACLs. */
  readonly isExtended: boolean
  /** Set unless the copy gets exactly the source's mode. */
  readonly kind: CopyKind | undefined
}

/** Returns the mode that `copy` will have once it has been given that of `source`. */
export function expectedMode(tree: Tree, source: Described, copy: TreeEntry, { kind }: MetadataRules): number {
  return kind ? copiedMode(source.mode, copy, kind) : tree.modeFor(source, copy)
}

/** Returns the changes that give `copy` the metadata of `source`, or undefined if it has it already. */
export function metadataChanges(
  tree: Tree,
  source: Described,
  copy: TreeEntry,
  rules: MetadataRules,
): FileMetadata | undefined {
  const { modifiedMs } = source
  const mode = expectedMode(tree, source, copy, rules)
  const changes = { modifiedMs, ...(rules.kind ? { mode: source.mode, copy: rules.kind } : { mode }) }
  if (rules.isExtended) {
    const extended = extendedOf({ ...source, owner: source.owner ?? copy.owner })
    if (!isDeepStrictEqual(extended, extendedOf(copy))) return { ...changes, extended }
  }
  if (mode !== copy.mode && source.type !== 'link') return changes
  return tree.hasTime(copy, modifiedMs) ? undefined : { modifiedMs }
}

/** Returns the mode with which to create a copy. */
export function initialMode(tree: Tree, source: Described): number {
  return tree.modeFor(source) | (source.type === 'directory' ? 0o700 : 0)
}

/** Returns `source` with the owner, group and ACLs of the entry that it updates, which only `-a` replaces. */
export function inPlaceOf<Source extends Described>(source: Source, existing: TreeEntry): Source {
  const { owner, group, members, defaults } = existing
  return { ...source, owner, group, members, defaults }
}

/** Returns `source` with a mode that gives nobody more in `place`, whose group or ACL may be another. */
export function adaptedTo<Source extends Described>(source: Source, place: Sharing): Source {
  return { ...source, mode: modeUnder(place, source) }
}

export function hasSamePermissions(one: Described, other: Described): boolean {
  const isSame = one.mode === other.mode && one.owner === other.owner && isSameSharing(one, other)
  return isSame && isDeepStrictEqual(one.defaults, other.defaults)
}

/** Reports whether an entry is readable by members whom a refused change of its mode would have shut out. */
export function staysReadable(entry: Pick<TreeEntry, 'mode'>, { mode = entry.mode }: FileMetadata): boolean {
  return (entry.mode & ~mode & 0o044) !== 0
}

function extendedOf(entry: Described): NonNullable<FileMetadata['extended']> {
  const { type, owner, group, attributes = {}, members = {}, defaults } = entry
  return { owner, attributes, ...(type === 'directory' && { group, members, defaults }) }
}
