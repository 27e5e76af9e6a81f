import { RoostError, temporaryPrefixOf, type GrantedPath } from '../../../../overlay/index.ts'
import type { EntryName } from '../entry-names.ts'
import type { CatalogState } from '../handlers/index.ts'
import type { Place } from '../messages.ts'
import { namesOf } from '../path.ts'
import { ROOT, type ResolvedPath, type Tree } from '../tree.ts'
import type { Anchor, OpenGrant } from '../grant-rows.ts'

/**
 * Works out which inodes and names a job's paths cover. A path covers both what it led to when the grant was first
 * presented, so that a running job survives a rename, and what it leads to now, so that its next attempt finds a
 * directory that was replaced. **A link that the job could have made never widens its scope.**
 */

type Use = GrantedPath['use']
type Selected = ReturnType<CatalogState['selectTree']>

const WRITABLE: readonly Use[] = ['write', 'output']
const READABLE: readonly Use[] = ['read', 'input', ...WRITABLE]

/**
 * What a request does with a path:
 * - `look` gets its metadata, which is also allowed on the way to a granted path;
 * - `read` and `write` use its inode, and `write` can create it;
 * - `name` adds, removes or replaces the name itself, and `directory` adds it for a directory.
 */
export type Access = 'look' | 'read' | 'write' | 'name' | 'directory'

/** The outcome of following a path as far as it exists. */
interface Walk {
  readonly at: number
  /** The names that remain. */
  readonly rest: readonly string[]
  readonly visited: readonly number[]
}

/** A granted inode or, with `name`, the entries of that directory that an output may become. */
interface Region {
  readonly at: number
  readonly use: Use
  readonly name?: string
  readonly isPrefix?: boolean
  /** Set if `name` is only a missing parent of the output. */
  readonly isParent?: boolean
}

export function isWritable({ use }: GrantedPath): boolean {
  return WRITABLE.includes(use)
}

/** Resolves the paths of a grant that is presented for the first time, through any links. */
export function anchorsOf(state: CatalogState, paths: readonly GrantedPath[]): Anchor[] {
  return paths.flatMap((granted, index) => {
    const { tree, place } = treeOf(state, granted) ?? {}
    if (!tree || !place) return []
    const { owner } = state.requireVolume()
    const named = walk(tree, place, owner, granted)
    // An output may be a link to the file that it replaces.
    const target = granted.use === 'output' && !granted.isPrefix ? walk(tree, place, owner, { use: 'write' }) : named
    const isLinked = target?.rest.length === 0 && target.visited.some((inode) => isNewLink(tree, inode, named))
    const walks = [named, isLinked ? target : undefined].filter((one) => one !== undefined)
    return walks.map(({ at, rest }) => ({ index, at, path: rest.join('/') }))
  })
}

function isNewLink(tree: Tree, inode: number, before: Walk | undefined): boolean {
  return tree.inode(inode).type === 'link' && before?.visited.includes(inode) !== true
}

/** What one grant covers in one tree. It is valid until the tree changes. */
export class Scope {
  readonly #tree: Tree
  /** Paths are resolved with all rights. The request's handler checks the member's. */
  readonly #owner: number
  readonly #temporaryPrefix: string
  readonly #isOrphan: (inode: number) => boolean
  readonly #regions: Region[] = []
  /** The directories and links that lead to the regions. */
  readonly #ways = new Set<number>([ROOT])

  /** `isOrphan` reports whether the sender's mount has removed a file that it still has open. */
  constructor(
    state: CatalogState,
    tree: Tree,
    { id, paths, anchors, volume }: OpenGrant & { readonly id: string },
    isOrphan: (inode: number) => boolean,
  ) {
    this.#tree = tree
    this.#owner = state.requireVolume().owner
    this.#temporaryPrefix = temporaryPrefixOf(id)
    this.#isOrphan = isOrphan
    const places = paths.map((granted) => this.#placeOf(treeOf(state, granted)))
    for (const { index, at, path } of volume === state.requireVolume().id ? anchors : []) {
      if (!places[index] || !tree.has(at)) continue
      const anchored = walk(tree, { at, path }, this.#owner, paths[index]!)
      if (anchored && this.#linksOn(anchored).length === 0) this.#add(anchored, paths[index]!)
    }
    const current = paths.flatMap((granted, index) => {
      const named = places[index] && walk(tree, places[index], this.#owner, granted)
      return named ? [{ named, granted }] : []
    })
    const writable = [...this.#regions, ...current.flatMap(({ named, granted }) => this.#regionsOf(named, granted))]
    for (const { named, granted } of current) if (this.#isTrusted(named, writable)) this.#add(named, granted)
  }

  /** Reports whether a request may use a place. With `isLink`, it does not follow a final link. */
  allows(access: Access, place: Place, isLink: boolean): boolean {
    let isInside = true
    const visit = (inode: number): void => {
      isInside &&= !this.#tree.has(inode) || this.#ways.has(inode) || this.#covers(inode, READABLE)
      if (isInside && this.#tree.has(inode) && this.#tree.inode(inode).type === 'link') this.#followInput(inode)
    }
    const found = unlessInvalid(() => this.#tree.find(place, this.#owner, { isLink, visit }))
    // The handler stops at the same name, and says why.
    if (!found) return isInside
    return isInside && this.#allowsAt(access, found)
  }

  /** Returns where a granted path is in this tree. The root leads to `/.snap`, and that to each snapshot. */
  #placeOf(selected: Selected | undefined): Place | undefined {
    if (!selected) return undefined
    const [own, other] = [this.#tree.prefix, selected.tree.prefix]
    if (own === other) return selected.place
    if (own.startsWith(`${other}/`)) return selected.place.path === '/' ? selected.place : undefined
    if (own !== '' && other.startsWith(`${own}/`)) this.#ways.add(this.#tree.entry(ROOT, other.slice(own.length + 1))!)
    return undefined
  }

  #allowsAt(access: Access, { inode, directory, name }: ResolvedPath): boolean {
    const mayName = (): boolean => name !== undefined && this.#coversName({ directory, name }, WRITABLE)
    switch (access) {
      case 'look':
        return inode === undefined || this.#ways.has(inode) || this.#covers(inode, READABLE)
      case 'read':
        return inode === undefined || this.#covers(inode, READABLE)
      case 'write':
        return inode === undefined ? mayName() : this.#covers(inode, WRITABLE)
      case 'name':
        return mayName()
      case 'directory':
        // A name that exists only makes the handler fail.
        return (
          inode !== undefined ||
          mayName() ||
          this.#regions.some((one) => one.isParent && one.at === directory && one.name === name)
        )
    }
  }

  /** Adds the target of a link in an input, as staging follows it. */
  #followInput(link: number): void {
    const entry = this.#tree.namesOf(link).find((one) => this.#coversName(one, ['input']))
    const target = entry && walk(this.#tree, { at: entry.directory, path: entry.name }, this.#owner, { use: 'input' })
    if (target && this.#isTrusted(target, this.#regions)) this.#add(target, { use: 'input' })
  }

  #isTrusted(walked: Walk, regions: readonly Region[]): boolean {
    return !this.#linksOn(walked).some((link) => this.#covers(link, WRITABLE, regions))
  }

  #linksOn({ visited }: Walk): number[] {
    return visited.filter((inode) => this.#tree.inode(inode).type === 'link')
  }

  #add(walked: Walk, granted: Omit<GrantedPath, 'path'>): void {
    this.#regions.push(...this.#regionsOf(walked, granted))
    for (const inode of walked.visited) this.#ways.add(inode)
    const { parent } = this.#tree.inode(walked.at)
    const above = parent === undefined ? this.#tree.namesOf(walked.at).map(({ directory }) => directory) : [parent]
    for (const first of above) for (let at = first; at !== ROOT; at = this.#tree.inode(at).parent!) this.#ways.add(at)
  }

  #regionsOf({ at, rest }: Walk, { use, isPrefix = false }: Omit<GrantedPath, 'path'>): Region[] {
    const [name = ''] = rest
    if (rest.length === 0) return [{ at, use }]
    if (use !== 'output') return []
    if (rest.length > 1) return [{ at, use, name, isParent: true }]
    return [
      { at, use, name: isPrefix ? name.slice(0, -PREFIX_MARK.length) : name, isPrefix },
      { at, use, name: this.#temporaryPrefix, isPrefix: true },
    ]
  }

  #covers(inode: number, uses: readonly Use[], regions: readonly Region[] = this.#regions): boolean {
    const tree = this.#tree
    const relevant = regions.filter(({ use, isParent }) => uses.includes(use) && !isParent)
    for (let at = inode; ;) {
      if (relevant.some((region) => region.at === at && region.name === undefined)) return true
      if (at === ROOT) return false
      const { parent } = tree.inode(at)
      if (parent === undefined) break
      const beside = relevant.filter((region) => region.at === parent && region.name !== undefined)
      if (beside.length > 0 && tree.namesOf(at).some((entry) => beside.some((one) => matches(one, entry)))) return true
      at = parent
    }
    const entries = tree.namesOf(inode)
    if (entries.length === 0) return this.#isOrphan(inode)
    return entries.some((entry) => this.#coversName(entry, uses, regions))
  }

  #coversName(entry: EntryName, uses: readonly Use[], regions: readonly Region[] = this.#regions): boolean {
    if (regions.some((region) => uses.includes(region.use) && matches(region, entry))) return true
    return this.#covers(entry.directory, uses, regions)
  }
}

function matches({ at, name, isPrefix, isParent }: Region, entry: EntryName): boolean {
  if (at !== entry.directory || name === undefined || isParent) return false
  return isPrefix ? entry.name.startsWith(name) : entry.name === name
}

/** Returns the tree that a granted path is in, unless it names a snapshot that does not exist. */
function treeOf(state: CatalogState, { path, isPrefix }: GrantedPath): Selected | undefined {
  return unlessInvalid(() => state.selectTree({ path: isPrefix ? path + PREFIX_MARK : path }))
}

/** Ends the last name of a prefix while it is resolved, so that it is a name even if it is empty or a dot. */
const PREFIX_MARK = '*'

/** Follows a path as far as it exists, but not into the last name of an output. */
function walk(tree: Tree, place: Place, owner: number, { use }: Pick<GrantedPath, 'use'>): Walk | undefined {
  const names = unlessInvalid(() => namesOf(place.path))
  if (!names) return undefined
  const visited: number[] = []
  const visit = (inode: number): void => void visited.push(inode)
  let at = place.at ?? ROOT
  visit(at)
  for (const [index, name] of names.entries()) {
    const isKept = use === 'output' && index === names.length - 1 && name !== '.' && name !== '..'
    const next = isKept ? undefined : unlessInvalid(() => tree.find({ at, path: name }, owner, { visit }).inode)
    if (next === undefined) return { at, rest: names.slice(index), visited }
    at = next
  }
  return { at, rest: [], visited }
}

function unlessInvalid<Result>(resolve: () => Result): Result | undefined {
  try {
    return resolve()
  } catch (thrown) {
    if (thrown instanceof RoostError) return undefined
    throw thrown
  }
}
