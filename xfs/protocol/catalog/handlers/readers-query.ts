import type { Permissions } from '../access.ts'
import { membersIn, placed, placesOfInode, reaches, STRANGER } from '../audience.ts'
import { currentOwner } from '../heirs.ts'
import { locate } from '../history/index.ts'
import type { CatalogReply } from '../messages.ts'
import { posixError } from '../posix.ts'
import { READERS_COUNT_MAX, type Reader } from '../readers.ts'
import { ROOT, type ExistingPath, type Tree } from '../tree.ts'
import { describeRights } from './replies.ts'
import type { CatalogState } from './state.ts'

/** Lists what each member can do with an entry, by any of its names. */
export function listReaders(state: CatalogState, tree: Tree, found: ExistingPath, from: number): CatalogReply {
  if (tree !== state.tree)
    throw posixError(
      'EINVAL',
      found.path,
      'a snapshot is open to no more members than the live path is; ask about that',
    )
  const volume = state.requireVolume()
  const { inode, directory, name } = found
  const entry = tree.inode(inode)
  const own = name === undefined ? tree.namesOf(inode)[0] : { directory, name }
  const above = inode === ROOT || !own ? [] : placed(tree, own.directory, inode).directories.toReversed()
  const places = placesOfInode(tree, inode)
  const involved = [volume.owner, ...membersIn(tree, places)].filter((member) => member !== STRANGER)
  const members = [...new Set(involved.flatMap((member) => [currentOwner(volume, member), member])), STRANGER]
  const readers = members.slice(from, from + READERS_COUNT_MAX).map((member): Reader => {
    const [mayRead, mayWrite] = (['read', 'write'] as const).map((right) =>
      places.some((place) => reaches(tree, place, member, right)),
    )
    const closedDepth = above.findIndex((one) => !tree.grants('enter', one, member))
    const isKeptOut = closedDepth !== -1 && !mayRead && !mayWrite
    return {
      ...(member !== STRANGER && { member: state.peers.peerOf(member) }),
      mayRead: mayRead === true,
      mayWrite: mayWrite === true,
      as: classOf(tree, (isKeptOut && above[closedDepth]) || entry, member),
      ...(isKeptOut && { closedDepth }),
    }
  })
  const { former } = entry
  return {
    type: 'readers',
    path: locate(tree, own).location.path,
    readers,
    ...(members.length > from + READERS_COUNT_MAX && { next: from + READERS_COUNT_MAX }),
    ...(former && { former: { ...former, ...(former.members && { members: describeRights(state, former.members) }) } }),
  }
}

function classOf(tree: Tree, { owner, group, members }: Permissions, member: number): Reader['as'] {
  if (tree.ownsVolume(member)) return 'volume-owner'
  if (tree.actsAs(owner, member)) return 'owner'
  if (members?.[member] !== undefined) return 'acl'
  return group !== undefined && tree.membersOf(group).includes(member) ? 'group' : 'other'
}
