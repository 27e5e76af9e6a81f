import { DATABASE_SUFFIXES, mainFileOf } from '../disk/index.ts'
import { parentOf } from '../folders/index.ts'
import { digestOf, withSuffix, type ListedEntry, type ResultUnit } from '../results/index.ts'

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

export function repositoryOf(name: string): string | undefined {
  return /^(?:.*?\/)??\.git(?=\/)/s.exec(name)?.[0]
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

/** Finds the directories that several units created and wrote different files in. The first of them keeps the name. */
export class CreatedDirectories {
  readonly #created = new Set<string>()
  readonly #diverted = new Map<string, DivertedGroups>()
  #first: ListedEntry | undefined

  /** Takes the next entry, in the order of names and then of units. */
  see(listed: ListedEntry): void {
    const { entry, unit } = listed
    if (entry.type === 'directory') this.#created.add(keyOf(unit, entry.name))
    if (entry.type !== 'file' && entry.type !== 'link') return
    const first = this.#first?.entry.name === entry.name ? this.#first : listed
    this.#first = first
    const root = parentOf(entry.name)
    if (digestOf(first.entry) === digestOf(entry) || !this.has(first.unit, root) || !this.has(unit, root)) return
    const groups = this.#diverted.get(unit.unitId) ?? new DivertedGroups()
    groups.add({ kind: 'directory', root })
    this.#diverted.set(unit.unitId, groups)
  }

  /** Returns whether a unit has created a directory, as far as the entries so far show. */
  has(unit: ResultUnit, directory: string): boolean {
    return this.#created.has(keyOf(unit, directory))
  }

  /** Returns the directory that a result must stay in, under its unit's own name for it. */
  variantRootOf({ entry, unit }: ListedEntry): string | undefined {
    return this.#diverted.get(unit.unitId)?.rootOf(entry.name)
  }
}

function keyOf({ unitId }: ResultUnit, directory: string): string {
  return `${unitId}/${directory}`
}
