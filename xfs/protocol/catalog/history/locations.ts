import type { EntryName } from '../entry-names.ts'
import { GUARDS_COUNT_MAX, type Guard, type Location } from '../history-rows.ts'
import { namesOf, PATH_BYTES_MAX } from '../path.ts'
import { posixError } from '../posix.ts'
import { ROOT, type ResolvedPath, type Tree } from '../tree.ts'

const OPEN_TO_ALL = 0o555

/** Returns the location of a name. If that would not fit in a row, returns that of an ancestor with `isCut`. */
export function locate(tree: Tree, entry: EntryName | undefined): { location: Location; isCut: boolean } {
  const steps: EntryName[] = []
  for (let step = entry; step; step = tree.namesOf(step.directory)[0]) steps.push(step)
  const guards: Guard[] = []
  let [path, depth] = ['', 0]
  for (const { directory, name } of steps.reverse()) {
    if (path.length + name.length >= PATH_BYTES_MAX || guards.length === GUARDS_COUNT_MAX) break
    const { owner, mode, group, members } = tree.inode(directory)
    if ((mode & OPEN_TO_ALL) !== OPEN_TO_ALL || members) {
      const guard = { depth, owner, mode, ...(group && { group }), ...(members && { members }) }
      // The deeper of two equal guards is at least as strict.
      if (isSameAccess(guard, guards.at(-1))) guards.pop()
      guards.push(guard)
    }
    path += `/${name}`
    depth++
  }
  return { location: { path: path || '/', ...(guards.length > 0 && { guards }) }, isCut: depth < steps.length }
}

function isSameAccess(one: Guard, other: Guard | undefined): boolean {
  if (one.owner !== other?.owner || one.mode !== other.mode || one.group !== other.group) return false
  return one.members === other.members || JSON.stringify(one.members) === JSON.stringify(other.members)
}

/** Reports whether a member who knows the first `knownDepth` names of a path could have found the rest. */
export function maySee(tree: Tree, { guards = [] }: Location, by: number, knownDepth: number): boolean {
  return guards.every(
    (guard) => tree.grants('enter', guard, by) && (guard.depth < knownDepth || tree.grants('read', guard, by)),
  )
}

/** Resolves the symbolic links, `.` and `..` in as much of a path as exists. With `isLink`, keeps a final link. */
export function canonicalPath(tree: Tree, path: string, by: number, { isLink = false } = {}): string {
  const names = namesOf(path).filter((name) => name !== '.')
  let entry: EntryName | undefined
  let foundCount = 0
  for (let at: number | undefined = ROOT; foundCount < names.length; foundCount++) {
    if (at === undefined || tree.inode(at).type !== 'directory') break
    tree.require('enter', at, by, path)
    const options = { isLink: isLink && foundCount === names.length - 1 }
    const { directory, name, inode }: ResolvedPath = tree.find({ at, path: names[foundCount] ?? '' }, by, options)
    entry = name === undefined ? tree.namesOf(directory)[0] : { directory, name }
    at = inode
  }
  const missing = names.slice(foundCount)
  if (missing.includes('..')) throw posixError('ENOENT', path)
  const { location, isCut } = locate(tree, entry)
  if (isCut) throw posixError('ENAMETOOLONG', path)
  return [location.path, ...missing].join('/')
}

export function isAtOrBelow(path: string, top: string): boolean {
  return top === '/' || path === top || path.startsWith(`${top}/`)
}
