import { GROUP, type Permissions, type Right } from './access.ts'
import { ROOT, type Tree } from './tree.ts'

/** Answers who can reach and use an entry, and whether another place or mode would add to them. */

/** Stands for every member who owns nothing and is in no ACL or group. */
export const STRANGER = -1

const RIGHTS: readonly Right[] = ['read', 'write', 'enter']
/** The mode bits of the group and of others, for each right. */
const CLASS_BITS = { read: [0o040, 0o004], write: [0o020, 0o002], enter: [0o010, 0o001] } as const

/** An entry's permissions, and those of the directories that a member must enter to reach it. */
export interface Placed {
  readonly directories: readonly Permissions[]
  readonly entry: Permissions
}

export function reaches(tree: Tree, { directories, entry }: Placed, member: number, right: Right): boolean {
  return directories.every((one) => tree.grants('enter', one, member)) && tree.grants(right, entry, member)
}

/** Returns the members whom these permissions can tell from a stranger, and the stranger. */
export function membersIn(tree: Tree, places: readonly Placed[]): Set<number> {
  const all = places.flatMap(({ directories, entry }) => [...directories, entry])
  const named = all.flatMap(({ owner, members = {} }) => [
    owner,
    ...Object.keys(members).flatMap((key) => (key === GROUP ? [] : Number(key))),
  ])
  const groups = new Set(all.flatMap(({ group }) => group ?? []))
  return new Set([STRANGER, ...named, ...[...groups].flatMap((name) => tree.membersOf(name))])
}

/** Returns an entry's mode less the bits that would give anyone but its owner a right that one of `limits` withholds. */
export function narrowedMode(
  tree: Tree,
  { directories, entry }: Placed,
  limits: readonly Placed[],
  isDirectory = false,
): number {
  const members = [...membersIn(tree, [{ directories, entry }, ...limits])].filter(
    (member) => !tree.actsAs(entry.owner, member),
  )
  let { mode } = entry
  // A file's execute bits guard nothing, so they stay while it can be read.
  for (const right of isDirectory ? RIGHTS : RIGHTS.slice(0, 2)) {
    const excluded = members.filter((member) => !limits.every((limit) => reaches(tree, limit, member, right)))
    const [ofGroup, ofOthers] = CLASS_BITS[right]
    const isClosed = (bits: number): boolean =>
      !excluded.some((member) => reaches(tree, { directories, entry: { ...entry, mode: mode & ~bits } }, member, right))
    const lost = [0, ofGroup, ofOthers].find(isClosed) ?? ofGroup | ofOthers
    // Group bits that serve nobody today must not outlast those of others.
    mode &= ~(lost === ofOthers && !entry.group && !entry.members ? ofGroup | ofOthers : lost)
  }
  return isDirectory ? mode : mode & ~((entry.mode & ~mode & 0o044) >> 2)
}

/** Returns the numbers of a directory and of those above it. */
export function directoriesUpFrom(tree: Tree, directory: number): number[] {
  const numbers = [directory]
  for (let at = directory; at !== ROOT; numbers.push(at)) at = tree.inode(at).parent ?? ROOT
  return numbers
}

/** Describes an inode in a directory. */
export function placed(tree: Tree, directory: number, number: number): Placed {
  return { directories: directoriesUpFrom(tree, directory).map((one) => tree.inode(one)), entry: tree.inode(number) }
}

/** Describes a live inode under each of its names. */
export function placesOfInode(tree: Tree, number: number): Placed[] {
  if (number === ROOT) return [{ directories: [], entry: tree.inode(ROOT) }]
  const directories = new Set(tree.namesOf(number).map(({ directory }) => directory))
  return [...directories].map((directory) => placed(tree, directory, number))
}
