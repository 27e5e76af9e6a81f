import { hash } from 'node:crypto'
import { lstatSync, readFileSync, renameSync, unlinkSync } from 'node:fs'
import { hostname } from 'node:os'
import { basename, dirname } from 'node:path'
import { below, withoutSlash } from '../../protocol/index.ts'
import { scanNames } from './local-names.ts'

/** `.roost-TARGET-HOST-PID-START.part`, where the first two fields are hashes of names. */
const PART_NAME = /^\.roost-[0-9a-f]{16}-([0-9a-f]{8})-(\d+)-(\d+)\.part$/
/** How long a part file from another machine must be unchanged to count as abandoned. */
const FOREIGN_MS = 3_600_000

/**
 * Names the temporary files of downloads, and finds those of downloads that were interrupted. A name identifies its
 * process, so that concurrent downloads leave each other alone and a killed one needs no chance to clean up.
 */
export class PartFiles {
  readonly #host = hash('sha256', hostname()).slice(0, 8)
  readonly #owner = `${this.#host}-${process.pid}-${startOf(process.pid)}`
  /** The names of abandoned part files, by directory. */
  readonly #abandoned = new Map<string, Set<string>>()
  #scanned: string | undefined

  pathFor(target: string): string {
    return below(dirname(target), `${prefixOf(target)}${this.#owner}.part`)
  }

  /** Reports whether a name is that of a part file, and remembers the file if it is abandoned. */
  observe(directory: string, name: string): boolean {
    const [, host, pid, start] = PART_NAME.exec(name) ?? []
    if (host === undefined) return false
    const stats = lstatSync(below(directory, name), { throwIfNoEntry: false })
    // In a world-writable directory, another user could have planted the file.
    if (!stats || stats.uid !== process.getuid?.()) return true
    if (host === this.#host ? startOf(Number(pid)) !== start : Date.now() - stats.ctimeMs > FOREIGN_MS) {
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
    return this.#pathsIn(dirname(target), prefixOf(target)).some((path) =>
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
    const path = below(dirname(target), `${prefixOf(target)}${this.#host}-0-0.part`)
    return succeeds(() => renameSync(this.pathFor(target), path)) ? path : undefined
  }

  /** Removes the abandoned downloads of one target. */
  removeFor(target: string): void {
    for (const path of this.#pathsIn(dirname(target), prefixOf(target))) succeeds(() => unlinkSync(path))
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

function prefixOf(target: string): string {
  return `.roost-${hash('sha256', basename(target)).slice(0, 16)}-`
}

/** Returns a process's start time, which tells it from later ones with its id, or undefined if it has ended. */
function startOf(pid: number): string | undefined {
  try {
    const text = readFileSync(`/proc/${pid}/stat`, 'latin1')
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ')
    return fields[0] === 'Z' ? undefined : fields[19]
  } catch {
    return pid > 0 && succeeds(() => process.kill(pid, 0)) ? '0' : undefined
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
