import { gitDirectoryOf, mainFileOf } from '../../../overlay/index.ts'
import { RUN_LABELS } from '../../protocol/index.ts'
import { isSafeName, isScratch } from '../disk/index.ts'
import { parentOf, TimeSlice } from '../folders/index.ts'
import { digestOf, elementOf, type ResultEntry, type ResultSource } from '../results/index.ts'
import type { Result } from './merge.ts'

/**
 * The elements of an array share one tree, so each needs a directory of its own for what they write differently under one
 * name. The layout renames those results before the merge, which then finds no conflict between elements. It depends only on
 * the lists of results, so a fetch and a dependent job get the same tree.
 */

/** Where the directories are, unless the job names a place for all of its results. */
export const ITEMS_DIRECTORY = 'by-item'

/** What the elements wrote under one name. */
interface Writers {
  readonly element: number
  readonly digest: string | undefined
  /** Whether another element wrote it too, and whether any wrote other contents. */
  isShared: boolean
  differs: boolean
}

export class ItemLayout {
  readonly directory: string
  /** The files and directories that move. Undefined if everything does. */
  readonly roots: ReadonlySet<string> | undefined
  /** The directories above those, each with whether it has other results too. */
  readonly #above: ReadonlyMap<string, boolean>

  private constructor(directory: string, roots?: ReadonlySet<string>, above: ReadonlyMap<string, boolean> = new Map()) {
    this.directory = directory
    this.roots = roots
    this.#above = above
  }

  /** Returns the layout that a job's labels ask for, if they do. */
  static requestedBy(labels: Readonly<Record<string, string>>): ItemLayout | undefined {
    const directory = labels[RUN_LABELS.results]
    return directory !== undefined && isSafeName(directory) ? new ItemLayout(directory) : undefined
  }

  /** Returns the layout that the results of an array and its partial reruns need, or undefined if no two elements clash. */
  static async neededBy(runs: readonly Iterable<Result>[]): Promise<ItemLayout | undefined> {
    const [writers, slice] = [new Map<string, Writers>(), new TimeSlice()]
    for (const results of runs)
      for (const { entry, unit } of results) {
        if (slice.isOver) await slice.next()
        if (!isWritten(entry)) continue
        const element = elementOf(unit.unitId) ?? 0
        const digest = entry.type === 'directory' ? '/' : digestOf(entry)
        const known = writers.get(entry.name) ?? { element, digest, isShared: false, differs: false }
        known.isShared ||= element !== known.element
        known.differs ||= digest !== known.digest
        writers.set(entry.name, known)
      }
    const roots = new Set<string>()
    for (const [name, { isShared, differs }] of writers) {
      // Logs of one database conflict even if different elements wrote different parts of it.
      const main = mainFileOf(name) === name ? undefined : writers.get(mainFileOf(name))
      if (!(isShared && differs) && !(main?.isShared && !isShared)) continue
      // The files in a directory that several elements created may belong together, as in `runs/version_0`.
      const isParentShared = writers.get(parentOf(name))?.isShared === true
      roots.add(gitDirectoryOf(name) ?? (isParentShared ? parentOf(name) : mainFileOf(name)))
    }
    if (roots.size === 0) return undefined
    const above = new Map([...roots].flatMap((root) => ancestorsOf(root).map((path) => [path, false])))
    const layout = new ItemLayout(ITEMS_DIRECTORY, roots, above)
    for (const name of writers.keys())
      if (!above.has(name) && !layout.moves(name))
        for (const path of ancestorsOf(name)) if (above.has(path)) above.set(path, true)
    return layout
  }

  moves(name: string): boolean {
    const { roots } = this
    if (!roots) return !isScratch(name)
    return roots.has(mainFileOf(name)) || [name, ...ancestorsOf(name)].some((path) => roots.has(path))
  }

  /** Returns what stands for a result, given its item's directory. What an element deleted in its own version stays in the tree. */
  place(entry: ResultEntry, item: string): ResultEntry[] {
    const { base: _base, ...fields } = entry
    const moved = { ...fields, name: `${this.directory}/${item}/${entry.name}`, writtenAs: entry.name }
    if (this.moves(entry.name)) return isWritten(entry) ? [moved] : entry.type === 'deleted' ? [] : [entry]
    if (entry.type !== 'directory' || !this.#above.has(entry.name)) return [entry]
    return this.#above.get(entry.name) ? [entry, moved] : [moved]
  }

  /** Returns a source that has the results under their new names. `items` has a directory for each element, from 1. */
  apply(source: ResultSource, items: readonly string[] | undefined): ResultSource {
    const original = (unitId: string, name: string): string => {
      const prefix = `${this.directory}/${itemOf(unitId, items)}/`
      const rest = name.slice(prefix.length)
      return name.startsWith(prefix) && this.moves(rest) ? rest : name
    }
    const place = (entry: ResultEntry, unitId: string): ResultEntry[] => this.place(entry, itemOf(unitId, items))
    return {
      async *list(request) {
        for await (const line of source.list(request))
          if (line.type === 'entry') yield* place(line.entry, line.unitId).map((entry) => ({ ...line, entry }))
          else yield line
      },
      read: ({ files, ...request }) =>
        source.read({ ...request, files: files.map((file) => ({ ...file, name: original(file.unitId, file.name) })) }),
    }
  }
}

/** Returns the name of a unit's directory: its item's, or else the index of its element. */
export function itemOf(unitId: string, items: readonly string[] | undefined): string {
  const element = elementOf(unitId) ?? 0
  return items?.[element - 1] ?? String(element)
}

function isWritten({ type }: ResultEntry): boolean {
  return type === 'file' || type === 'link' || type === 'directory'
}

function ancestorsOf(name: string): string[] {
  const paths: string[] = []
  for (let path = parentOf(name); path !== ''; path = parentOf(path)) paths.push(path)
  return paths
}
