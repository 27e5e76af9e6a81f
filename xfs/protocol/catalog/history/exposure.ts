import { GROUP, type Permissions } from '../access.ts'
import type { MemberGroups } from '../member-groups.ts'
import { namesOf } from '../path.ts'
import type { Trashed } from '../rows.ts'
import { ROOT, type Tree } from '../tree.ts'
import type { Lineage } from './lineage.ts'
import { maySee } from './locations.ts'
import type { Trash } from './trash.ts'

/** Stands for every member who owns nothing and is in no ACL or group. */
const STRANGER = -1

interface Undeletion {
  readonly state: { readonly tree: Tree; readonly trash: Trash; readonly groups: MemberGroups }
  readonly lineage: Lineage
  readonly by: number
  /** The entries that return together. */
  readonly batch: readonly Trashed[]
}

/** Reports whether an entry would, back at its path, be open to a member whom a deleted directory kept out. */
export function wouldExpose(undeletion: Undeletion, trashed: Trashed): boolean {
  const { tree, groups } = undeletion.state
  const { inode } = trashed
  const before = inode.type === 'link' ? [] : undeletion.lineage.deletedDirectoriesOver(trashed)
  if (before.length === 0) return false
  const after = directoriesAfter(undeletion, trashed)
  const involved = [...before, ...after, inode]
  const groupNames = groups.names.filter((name) => involved.some(({ group }) => group === name))
  const members = new Set([
    STRANGER,
    ...involved.flatMap(namedIn),
    ...groupNames.flatMap((name) => groups.membersOf(name)),
  ])
  const reaches = (directories: readonly Permissions[], member: number): boolean =>
    directories.every((directory) => tree.grants('enter', directory, member))
  const rights = inode.type === 'directory' ? (['read', 'enter'] as const) : (['read', 'write'] as const)
  return [...members].some(
    (member) =>
      !tree.actsAs(inode.owner, member) &&
      !reaches(before, member) &&
      reaches(after, member) &&
      rights.some((right) => tree.grants(right, inode, member)),
  )
}

/** Returns the directories that will be above a restored entry: live ones, those from the trash, and new ones. */
function directoriesAfter({ state: { tree, trash }, by, batch }: Undeletion, trashed: Trashed): Permissions[] {
  const directories: Permissions[] = [tree.inode(ROOT)]
  let live: number | undefined = ROOT
  let path = ''
  for (const name of namesOf(trashed.path).slice(0, -1)) {
    path += `/${name}`
    live = live === undefined ? undefined : tree.entry(live, name)
    if (live !== undefined && tree.inode(live).type === 'directory') {
      directories.push(tree.inode(live))
      continue
    }
    const saved = [...batch, ...Array.from(trash.at(path), (listed) => listed.trashed)].find(
      (one) => one.path === path && one.inode.type === 'directory' && maySee(tree, one, by, Infinity),
    )
    directories.push(saved?.inode ?? { owner: by, mode: trashed.guards ? 0o700 : 0o755 })
  }
  return directories
}

function namedIn({ owner, members = {} }: Permissions): number[] {
  return [owner, ...Object.keys(members).flatMap((key) => (key === GROUP ? [] : Number(key)))]
}
