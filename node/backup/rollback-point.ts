// A copy of a stopped node's data, to which an upgrade returns if the new daemon fails its trial. It is exact, unlike a
// backup, and so needs no catching up. It leaves out what jobs write meanwhile and the volumes' file data, which stay
// as they are.
import {
  constants,
  copyFileSync,
  existsSync,
  linkSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  type Stats,
} from 'node:fs'
import { dirname, join } from 'node:path'
import { Flusher, mapDiskError, syncDirectory } from '../../lib/common/disk/index.ts'
import type { Plugin } from '../../overlay/contract/index.ts'
import { UPGRADE_DIRECTORY } from '../data/index.ts'
import { declaredPaths, isSkippedByPlugin } from './walk.ts'

/** The files of the upgrade itself and of the running process, and what others may write while no daemon runs. */
const LEFT_ALONE =
  /^(?:upgrade|(?:trial|incomplete)\.json|daemon\.(?:log.*|pid)|api\.log|spare-space|recovered|replaced|lost\+found)$/
/** A plugin's files above this size are linked, because it replaces them whole. Databases are the exception. */
const COPIED_BYTES_MAX = 1_048_576
const CHANGED_IN_PLACE = /\.(?:db|sqlite|log)(?:-\w+)?$|\/MANIFEST-\d+$/
/** LevelDB's tables, and files that are named after their contents. */
const IMMUTABLE = /\.ldb$|\/[0-9a-f]{64}$/

export class RollbackPoint {
  readonly #dataDir: string
  readonly #path: string
  readonly #plugins: readonly Plugin[]
  readonly #trees: readonly string[]

  constructor(dataDir: string, plugins: readonly Plugin[]) {
    this.#dataDir = dataDir
    this.#path = join(dataDir, UPGRADE_DIRECTORY, 'rollback')
    this.#plugins = plugins
    this.#trees = declaredPaths(plugins, ({ foreign = [], store }) => [...foreign, ...(store ? [store.path] : [])])
  }

  get exists(): boolean {
    return existsSync(this.#path)
  }

  /** Takes the copy, which exists only once it is complete and on disk. */
  async save(): Promise<void> {
    this.discard()
    await this.#mirror(this.#dataDir, `${this.#path}.part`).catch((error: unknown) => {
      // It may have filled the disk.
      this.discard()
      throw error
    })
    renameSync(`${this.#path}.part`, this.#path)
    await syncDirectory(dirname(this.#path))
  }

  /** Makes the data directory equal to the copy. If it is interrupted, it must be repeated. */
  restore(): Promise<void> {
    return this.#mirror(this.#path, this.#dataDir)
  }

  discard(): void {
    const partial = `${this.#path}.part`
    rmSync(partial, { recursive: true, force: true })
    if (this.exists) renameSync(this.#path, partial)
    rmSync(partial, { recursive: true, force: true })
  }

  async #mirror(from: string, to: string): Promise<void> {
    const changed = new Set<string>()
    const visit = (name: string): void => {
      const target = join(to, name)
      const wanted = statSync(join(from, name), { throwIfNoEntry: false })
      const found = statSync(target, { throwIfNoEntry: false })
      if (wanted?.isDirectory() || (!wanted && found?.isDirectory())) {
        if (found && !found.isDirectory()) rmSync(target)
        if (wanted) mkdirSync(target, { recursive: true, mode: wanted.mode })
        const children = new Set([...(wanted ? readdirSync(join(from, name)) : []), ...readdirSync(target)])
        for (const child of children) if (!this.#isLeftAlone(join(name, child))) visit(join(name, child))
        if (!wanted && readdirSync(target).length === 0) rmSync(target, { recursive: true })
        changed.add(target)
      } else if (!wanted?.isFile()) {
        if (found?.isFile()) rmSync(target)
      } else if (!found || !isSameFile({ path: join(from, name), stats: wanted }, { path: target, stats: found })) {
        rmSync(target, { recursive: true, force: true })
        if (!(isLinked(name, wanted) && tryLink(join(from, name), target))) {
          copyFileSync(join(from, name), target, constants.COPYFILE_FICLONE)
          utimesSync(target, wanted.atime, wanted.mtime)
          changed.add(target)
        }
      }
    }
    try {
      visit('.')
      await new Flusher().flush(changed)
    } catch (error) {
      throw mapDiskError(error, to)
    }
  }

  #isLeftAlone(name: string): boolean {
    if (LEFT_ALONE.test(name) || this.#trees.includes(name.replace(/^left\/[^/]+\//, ''))) return true
    return isSkippedByPlugin(this.#plugins, `data/${name}`, join(this.#dataDir, name))
  }
}

function isLinked(name: string, { size }: Stats): boolean {
  return IMMUTABLE.test(name) || (size > COPIED_BYTES_MAX && name.includes('plugins/') && !CHANGED_IN_PLACE.test(name))
}

function tryLink(existing: string, path: string): boolean {
  try {
    linkSync(existing, path)
    return true
  } catch {
    // The directory is on another disk, or its file system has no hard links. The caller copies the file instead.
    return false
  }
}

interface File {
  readonly path: string
  readonly stats: Stats
}

function isSameFile(one: File, other: File): boolean {
  if (one.stats.dev === other.stats.dev && one.stats.ino === other.stats.ino) return true
  const isComparable = other.stats.isFile() && one.stats.size === other.stats.size && one.stats.size <= COPIED_BYTES_MAX
  return isComparable && readFileSync(one.path).equals(readFileSync(other.path))
}
