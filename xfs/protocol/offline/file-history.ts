import { RoostError } from '../../../overlay/index.ts'
import { placesOf, ROOT, type Catalog, type CatalogCommand, type Entry, type Place } from '../catalog/index.ts'
import { pathOf, type FileState, type Trees } from '../merge/index.ts'

/**
 * The grid may already have one of a branch's own states: from a command whose reply was lost, or from a merge that was
 * interrupted. A merge must not take that for another writer's change, so the branch remembers what each path has held.
 * Replaying the journal rebuilds this history.
 */

/** Later states are not remembered. An interrupted merge can then cause a conflict copy. */
const STATES_COUNT_MAX = 200_000

type EarlierName = ReturnType<Trees['earlierNames']>[number] & { readonly changesCount: number }

interface PathHistory {
  /** The files and links that the path has held, by `keyOf`. */
  readonly states: Map<string, FileState[]>
  last?: FileState | undefined
  /** The branch's number of changes when it last changed the path. */
  changesCount: number
}

export class FileHistory {
  readonly #tip: Catalog
  readonly #paths = new Map<string, PathHistory>()
  /** The names to which each inode has been renamed, by path. */
  readonly #names = new Map<number, Map<string, EarlierName>>()
  #statesCount = 0

  constructor(tip: Catalog) {
    this.#tip = tip
  }

  /** Records what a command, which has just been applied, has left at its paths. Returns these paths. */
  record(command: CatalogCommand, changesCount: number): string[] {
    const changes: readonly Readonly<Record<string, unknown>>[] = 'changes' in command ? command.changes : [command]
    const inodes = new Map(changes.flatMap(placesOf).flatMap((place) => this.#resolve(place)))
    for (const [path, inode] of inodes) this.#add(path, inode, changesCount)
    const targets = changes.flatMap((change) => (change['type'] === 'rename' ? placesOf({ to: change['to'] }) : []))
    for (const [, inode] of targets.flatMap((place) => this.#resolve(place)))
      if (inode) this.#addNames(inode, changesCount)
    return [...inodes.keys()]
  }

  namesGivenAfter(changesCount: number, inode: number): EarlierName[] {
    return [...(this.#names.get(inode)?.values() ?? [])].filter((one) => one.changesCount > changesCount)
  }

  /** Returns the states of a path that have the time and size of a live entry. */
  statesLike(path: string, live: Entry): readonly FileState[] {
    return this.#paths.get(path)?.states.get(keyOf(live)) ?? []
  }

  /** Returns the last file or link that the branch has put at a path, even if it has removed it since. */
  lastAt(path: string): FileState | undefined {
    return this.#paths.get(path)?.last
  }

  pathsChangedAfter(changesCount: number): string[] {
    return [...this.#paths].flatMap(([path, history]) => (history.changesCount > changesCount ? path : []))
  }

  #addNames(inode: number, changesCount: number): void {
    if (this.#statesCount >= STATES_COUNT_MAX) return
    const { tree } = this.#tip
    const names = this.#names.get(inode) ?? new Map<string, EarlierName>()
    this.#names.set(inode, names)
    this.#statesCount++
    for (const name of tree.namesOf(inode))
      names.set(pathOf(tree, name), { ...name, path: pathOf(tree, name), changesCount })
  }

  #add(path: string, inode: number | undefined, changesCount: number): void {
    if (this.#statesCount >= STATES_COUNT_MAX) {
      const known = this.#paths.get(path)
      if (known && inode !== undefined) known.last = undefined
      return
    }
    const state =
      inode === undefined ? undefined : { entry: this.#tip.describe(inode), row: this.#tip.tree.inode(inode) }
    if (state?.entry.type === 'directory') return
    const history: PathHistory = this.#paths.get(path) ?? { states: new Map(), changesCount }
    this.#paths.set(path, history)
    this.#statesCount++
    history.changesCount = changesCount
    if (!state) return
    history.last = state
    const key = keyOf(state.entry)
    const alike = history.states.get(key) ?? []
    if (alike.at(-1)?.entry.version !== state.entry.version) history.states.set(key, [...alike, state])
  }

  /** Returns the absolute paths of a place, each with its inode. */
  #resolve(place: Place): [path: string, inode: number | undefined][] {
    const { tree, volume } = this.#tip
    try {
      const { directory, name, inode } = tree.find(place, volume?.owner ?? 0, { isLink: true })
      const names = name === undefined ? tree.namesOf(inode ?? ROOT) : [{ directory, name }]
      return names.map((one) => [pathOf(tree, one), inode])
    } catch (thrown) {
      // The command has failed, or has removed the directory too.
      if (thrown instanceof RoostError) return []
      throw thrown
    }
  }
}

function keyOf({ type, modifiedMs, sizeBytes }: Entry): string {
  return `${type} ${modifiedMs} ${sizeBytes}`
}
