import {
  closeSync,
  constants,
  existsSync,
  fchownSync,
  fstatSync,
  lchownSync,
  mkdirSync,
  openSync,
  readSync,
} from 'node:fs'
import { RoostError } from '../../../overlay/index.ts'
import { asBytes } from './shell-text.ts'

const { O_CREAT, O_DIRECTORY, O_NOFOLLOW, O_NONBLOCK, O_RDONLY } = constants
const HAS_PROC = existsSync('/proc/self/fd')
const IS_ROOT = process.getuid?.() === 0

/**
 * A directory that a running unit can change. Its entries are reached through its descriptor and never through a link,
 * so the unit cannot redirect the daemon to other files. Names have one character per byte. New entries get the
 * directory's owner.
 */
export class OpenDirectory implements Disposable {
  readonly #descriptor: number
  readonly #prefix: string

  private constructor(path: Buffer) {
    this.#descriptor = openSync(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW)
    // Systems without /proc have no isolation, so their units already have the daemon's rights.
    this.#prefix = HAS_PROC ? `/proc/self/fd/${this.#descriptor}` : path.toString('latin1')
  }

  static open(path: string): OpenDirectory {
    return new OpenDirectory(Buffer.from(asBytes(path), 'latin1'))
  }

  get path(): Buffer {
    return Buffer.from(`${this.#prefix}/`, 'latin1')
  }

  /** Returns an entry's path, for calls that do not follow a link in the last component. */
  pathOf(name: string): Buffer {
    if (/^\.{0,2}$|[/\u0100-\uffff]/.test(name)) throw new RoostError('DENIED', `invalid file name: ${name}`)
    return Buffer.from(`${this.#prefix}/${name}`, 'latin1')
  }

  child(name: string, { creates = false } = {}): OpenDirectory {
    if (creates && !existsSync(this.pathOf(name))) {
      mkdirSync(this.pathOf(name))
      this.adopt(name)
    }
    return new OpenDirectory(this.pathOf(name))
  }

  adopt(name: string): void {
    const { uid, gid } = fstatSync(this.#descriptor)
    if (IS_ROOT) lchownSync(this.pathOf(name), uid, gid)
  }

  /** Opens a regular file, or a FIFO, without blocking. */
  file(name: string, flags: number, kind: 'isFile' | 'isFIFO' = 'isFile'): OpenFile {
    const descriptor = openSync(this.pathOf(name), flags | O_NOFOLLOW | O_NONBLOCK, 0o600)
    try {
      const stats = fstatSync(descriptor)
      if (!stats[kind]()) throw new RoostError('DENIED', `${name} has the wrong file type`)
      const { uid, gid } = fstatSync(this.#descriptor)
      if (IS_ROOT && flags & O_CREAT) fchownSync(descriptor, uid, gid)
      return { descriptor, bytes: stats.size, [Symbol.dispose]: () => closeSync(descriptor) }
    } catch (thrown) {
      closeSync(descriptor)
      throw thrown
    }
  }

  read(name: string, offset: number, bytesMax: number): Buffer {
    using file = this.file(name, O_RDONLY)
    const buffer = Buffer.allocUnsafe(Math.max(0, Math.min(bytesMax, file.bytes - offset)))
    return buffer.subarray(0, readSync(file.descriptor, buffer, 0, buffer.length, offset))
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor)
  }
}

interface OpenFile extends Disposable {
  readonly descriptor: number
  /** The size when the file was opened. */
  readonly bytes: number
}

/** Runs a file operation, and returns undefined if its file has disappeared. */
export function unlessGone<Result>(operation: () => Result): Result | undefined {
  try {
    return operation()
  } catch (thrown) {
    if (['ENOENT', 'ENOTDIR'].includes((thrown as NodeJS.ErrnoException).code ?? '')) return undefined
    throw thrown
  }
}
