import { closeSync, constants, existsSync, fstatSync, openSync, readlinkSync, realpathSync } from 'node:fs'
import { basename, join, resolve, sep } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { isSafeName } from '../../data/disk/index.ts'
import { diskPath, parentOf, readTarget } from '../../data/folders/index.ts'

/** Without /proc there is no isolation, and units can read whatever the daemon can. */
const HAS_PROC = existsSync('/proc/self/fd')
const READ = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK

/**
 * Opens a regular file below `root` and returns its descriptor. Throws `RECORD_NOT_FOUND` for anything else, even if a
 * running unit swaps in a link between the check and the open.
 */
export function openWithin(root: string, name: string): number {
  try {
    const file = realpathSync.native(resolve(root, name))
    if (file.startsWith(join(realpathSync.native(root), sep))) {
      const fd = openSync(file, READ)
      if (fstatSync(fd).isFile() && (!HAS_PROC || readlinkSync(`/proc/self/fd/${fd}`) === file)) return fd
      closeSync(fd)
    }
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException
    const reason = code === 'ENOENT' ? 'the file no longer exists' : `the file cannot be read (${code})`
    throw new RoostError('RECORD_NOT_FOUND', reason, { cause: thrown })
  }
  throw new RoostError('RECORD_NOT_FOUND', 'it is not a regular file in the sandbox')
}

/**
 * Opens many files like `openWithin`. Resolving a path costs more than reading a small file, so the files of one
 * directory share that work until the event loop turns.
 */
export class FileOpener {
  readonly #root: string
  #last: { readonly name: string; readonly directory: ReturnType<typeof openDirectoryWithin> } | undefined
  #closing: NodeJS.Immediate | undefined

  constructor(root: string) {
    this.#root = root
  }

  open(name: string): number {
    return (HAS_PROC && isSafeName(name) ? this.#openPlain(name) : undefined) ?? openWithin(this.#root, name)
  }

  /** Opens a regular file that has no link in its path. */
  #openPlain(name: string): number | undefined {
    try {
      const fd = openSync(`${this.#pathTo(parentOf(name))}/${basename(name)}`, READ)
      if (fstatSync(fd).isFile()) return fd
      closeSync(fd)
    } catch {
      // `openWithin` follows the links that are allowed, and reports anything else.
    }
    return undefined
  }

  #pathTo(name: string): string {
    if (this.#last?.name === name) return this.#last.directory.path
    this.#close()
    this.#last = { name, directory: openDirectoryWithin(this.#root, name) }
    this.#closing = setImmediate(() => this.#close())
    return this.#last.directory.path
  }

  #close(): void {
    clearImmediate(this.#closing)
    this.#last?.directory[Symbol.dispose]()
    this.#last = undefined
  }
}

/**
 * Opens a directory below `root`, and returns a path to it that a running unit cannot redirect. Throws `ELOOP` if the
 * unit has already replaced part of `name` with a link.
 */
export function openDirectoryWithin(root: string, name: string): Disposable & { readonly path: string } {
  if (!HAS_PROC || name === '') return { path: join(root, name), [Symbol.dispose]() {} }
  const expected = join(realpathSync.native(root), name)
  const fd = openSync(diskPath(expected), constants.O_RDONLY | constants.O_DIRECTORY)
  const path = `/proc/self/fd/${fd}`
  try {
    if (readTarget(path) !== expected) throw Object.assign(new Error(`${name} leads through a link`), { code: 'ELOOP' })
  } catch (thrown) {
    closeSync(fd)
    throw thrown
  }
  return { path, [Symbol.dispose]: () => closeSync(fd) }
}
