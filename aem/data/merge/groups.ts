import { DATABASE_SUFFIXES, mainFileOf } from '../../../overlay/index.ts'
import { parentOf } from '../folders/index.ts'
import { digestOf, withSuffix, type FileEntry, type ListedEntry, type ResultUnit } from '../results/index.ts'

/**
 * Some paths make sense only together. If one of them conflicts, all of the job's get another name:
 *
 * - an SQLite database with its journal and log;
 * - a `.git` directory;
 * - a directory that two jobs or units each created, such as `runs/version_0`.
 */
export interface Group {
  readonly kind: 'database' | 'directory'
  /** The main file, or the directory. */
  readonly root: string
}

export function partsOfDatabase(main: string): string[] {
  return ['', ...DATABASE_SUFFIXES].map((suffix) => main + suffix)
}

/** The groups that must not take their own names. */
export class DivertedGroups {
  readonly #kinds = new Map<string, Group['kind']>()

  add({ kind, root }: Group): void {
    this.#kinds.set(root, kind)
  }

  /** Returns the root of the outermost group that a path belongs to. */
  rootOf(name: string): string | undefined {
    if (this.#kinds.size === 0) return undefined
    let root = this.#kinds.get(mainFileOf(name)) === 'database' ? mainFileOf(name) : undefined
    for (let path = name; path !== ''; path = parentOf(path)) if (this.#kinds.get(path) === 'directory') root = path
    return root
  }

  /** Returns a path with the suffix after its group's root, or undefined if it is in none. */
  rename(name: string, suffix: string): string | undefined {
    const root = this.rootOf(name)
    return root === undefined ? undefined : withSuffix(root, suffix) + name.slice(root.length)
  }
}

/** Finds the groups in which the units of one job wrote different files. The first unit keeps the names. */
export class UnitGroups {
  /** The files that one unit deleted and another wrote. */
  readonly contested = new Set<string>()
  /** The files that several units made longer, with the same contents. */
  readonly grownAlike = new Map<string, FileEntry>()
  readonly #created = new Set<string>()
  readonly #diverted = new Map<string, DivertedGroups>()
  /** The files that several units wrote: the first of these, and those whose contents differ from its. */
  readonly #shared = new Map<string, { readonly first: ResultUnit; readonly differing: Set<ResultUnit> }>()
  #first: ListedEntry | undefined
  #lastDeleted: string | undefined

  /** Takes the next entry, in the order of names and then of units. */
  see(listed: ListedEntry): void {
    const { entry, unit } = listed
    if (entry.type === 'directory') this.#created.add(keyOf(unit, entry.name))
    if (entry.type === 'deleted') this.#lastDeleted = entry.name
    const isWritten = entry.type === 'file' || entry.type === 'link'
    // A log comes and goes with its database.
    if (this.#lastDeleted === entry.name && mainFileOf(entry.name) === entry.name)
      if (isWritten || this.#first?.entry.name === entry.name) this.contested.add(entry.name)
    if (!isWritten) return
    const first = this.#first?.entry.name === entry.name ? this.#first : listed
    this.#first = first
    const differs = digestOf(first.entry) !== digestOf(entry)
    const [parent, main] = [parentOf(entry.name), mainFileOf(entry.name)]
    if (differs && this.hasCreated(first.unit, parent) && this.hasCreated(unit, parent))
      this.#divert(unit, { kind: 'directory', root: parent })
    if (first !== listed) {
      const shared = this.#shared.get(entry.name) ?? { first: first.unit, differing: new Set() }
      if (differs) shared.differing.add(unit)
      else if (entry.type === 'file' && entry.bytes > (entry.base?.bytes ?? Infinity))
        this.grownAlike.set(entry.name, entry)
      this.#shared.set(entry.name, shared)
    }
    // A log may keep its name only beside the main file that it was written for.
    const database = main === entry.name ? undefined : this.#shared.get(main)
    if (!database || database.first === unit) return
    if (differs || first.unit !== database.first || database.differing.has(unit))
      this.#divert(unit, { kind: 'database', root: main })
  }

  #divert({ unitId }: ResultUnit, group: Group): void {
    const groups = this.#diverted.get(unitId) ?? new DivertedGroups()
    groups.add(group)
    this.#diverted.set(unitId, groups)
  }

  /** Returns whether a unit has created a directory, as far as the entries so far show. */
  hasCreated(unit: ResultUnit, directory: string): boolean {
    return this.#created.has(keyOf(unit, directory))
  }

  /** Returns the root of the group that a result belongs to, if its unit needs another name for that. */
  variantRootOf({ entry, unit }: ListedEntry): string | undefined {
    return this.#diverted.get(unit.unitId)?.rootOf(entry.name)
  }
}

function keyOf({ unitId }: ResultUnit, directory: string): string {
  return `${unitId}/${directory}`
}
