import { lstatSync, renameSync, unlinkSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { isAbandonedPart, isPartName, partNameFor, partPrefixOf } from '../../../lib/common/disk/index.ts'
import { below, withoutSlash } from '../../protocol/index.ts'
import { scanNames } from './local-names.ts'

/** Tracks the temporary files of downloads, and finds those of downloads that were interrupted. */
export class PartFiles {
  /** The names of abandoned part files, by directory. */
  readonly #abandoned = new Map<string, Set<string>>()
  #scanned: string | undefined

  pathFor(target: string): string {
    return below(dirname(target), partNameFor(basename(target)))
  }

  /** Reports whether a name is that of a part file, and remembers the file if it is abandoned. */
  observe(directory: string, name: string): boolean {
    if (!isPartName(name)) return false
    if (isAbandonedPart(below(directory, name))) {
      const key = withoutSlash(directory)
      this.#abandoned.set(key, (this.#abandoned.get(key) ?? new Set<string>()).add(name))
    }
    return true
  }

  /** Looks for part files next to a target whose directory is not otherwise listed. */
  async scanBeside(target: string): Promise<void> {
    const directory = dirname(target)
    if (directory === this.#scanned) return
    this.#scanned = directory
    // A directory that cannot be listed may still be writable.
    await scanNames(directory, (name) => this.observe(directory, name)).catch(() => {})
  }

  /** Moves an abandoned download of `target` to `pathFor(target)`. Returns false if there is none. */
  adopt(target: string): boolean {
    return this.#pathsIn(dirname(target), partPrefixOf(basename(target))).some((path) =>
      succeeds(() => {
        const stats = lstatSync(path)
        if (!stats.isFile() || stats.nlink > 1 || (stats.mode & 0o600) !== 0o600) return false
        renameSync(path, this.pathFor(target))
        return true
      }),
    )
  }

  /** Marks this process's download of `target` as abandoned, and returns its new path. */
  abandon(target: string): string | undefined {
    const path = below(dirname(target), partNameFor(basename(target), { isAbandoned: true }))
    return succeeds(() => renameSync(this.pathFor(target), path)) ? path : undefined
  }

  /** Removes the abandoned downloads of one target. */
  removeFor(target: string): void {
    for (const path of this.#pathsIn(dirname(target), partPrefixOf(basename(target)))) succeeds(() => unlinkSync(path))
  }

  /** Removes all abandoned downloads in a directory. Returns whether there were any. */
  removeIn(directory: string): boolean {
    for (const path of this.#pathsIn(directory, '')) succeeds(() => unlinkSync(path))
    return this.#abandoned.delete(withoutSlash(directory))
  }

  #pathsIn(directory: string, prefix: string): string[] {
    const names = [...(this.#abandoned.get(withoutSlash(directory)) ?? [])]
    return names.filter((name) => name.startsWith(prefix)).map((name) => below(directory, name))
  }
}

/** Runs a step that can lose a race with another download. */
function succeeds(step: () => unknown): boolean {
  try {
    return step() !== false
  } catch {
    return false
  }
}
