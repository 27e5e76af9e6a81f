import { RoostError, type PeerId } from '../../../overlay/index.ts'
import type { Catalog, Inode } from '../catalog/index.ts'
import { asPrivate, branchEntry, type Branch, type BranchEntry, type CatalogBranch } from '../merge/index.ts'
import { OBJECT_BYTES_MAX } from '../objects.ts'

/**
 * A node can fetch any file of its branch, but its member can rename files without being able to read them. This marks
 * the entries of which the member must get no copy, and makes any other copy of another member's entry private.
 */
export function withReadRights(branch: Branch, states: CatalogBranch, member: PeerId): Branch {
  return {
    ...branch,
    at(path) {
      const { base, now } = branch.at(path)
      if (!now) return { base, now }
      const isWithheld = !mayRead(states.branch, path, member) && hasOldContents(states, now)
      const isCopy = now.owner !== member && now.inode !== base?.inode && states.base?.tree.has(now.inode)
      return { base, now: { ...(isCopy ? asPrivate(now) : now), ...(isWithheld && { isWithheld }) } }
    },
  }
}

/** Reports whether a member may get a copy of an earlier state of a file, which the member could then reach. */
export function mayCopy(
  states: CatalogBranch,
  { entry, row }: { readonly entry: BranchEntry; readonly row: Inode },
  member: PeerId,
): boolean {
  const { branch } = states
  const mayOpen = entry.owner === member || branch.tree.grants('read', row, branch.numberOf(member) ?? -1)
  return mayOpen || !hasOldContents(states, entry)
}

function mayRead(catalog: Catalog, path: string, member: PeerId): boolean {
  const { tree } = catalog
  const by = catalog.numberOf(member) ?? -1
  try {
    return tree.withOwnerOverride(() => tree.may('read', tree.findExisting({ path }, by, { isLink: true }).inode, by))
  } catch (thrown) {
    if (thrown instanceof RoostError && thrown.code === 'EACCES') return false
    throw thrown
  }
}

/** Reports whether an entry has anything that the branch has not written. */
function hasOldContents({ base, read }: CatalogBranch, now: BranchEntry): boolean {
  if (!base?.tree.has(now.inode)) return false
  const state = { entry: base.describe(now.inode), row: base.tree.inode(now.inode) }
  const { version, contents } = branchEntry({ branch: base, read }, state, '')
  if (version === now.version) return true
  const hashOf = (tag = ''): string | undefined => tag.split('/')[0]
  for (let number = 0; number * OBJECT_BYTES_MAX < now.sizeBytes; number++) {
    const hash = hashOf(contents?.tagOf?.(number))
    if (hash && hash === hashOf(now.contents?.tagOf?.(number))) return true
  }
  return false
}
