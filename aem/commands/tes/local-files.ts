import { randomUUID } from 'node:crypto'
import { existsSync, realpathSync, statSync } from 'node:fs'
import { mkdir, rename, rm, writeFile } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { partNameFor } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { diskError, isWithin } from '../../data/disk/index.ts'
import { isPrivate } from '../../data/folders/scan/index.ts'

/**
 * Confines tasks to the allowed directories of this machine. Paths are checked after following links. Outputs are
 * never written as links, so no task can prepare a way out for another.
 */
export class LocalFiles {
  readonly roots: readonly string[]
  readonly #stateDirectory: string

  /** Throws `USAGE` unless every root is a directory. */
  constructor(roots: readonly string[], stateDirectory: string) {
    this.#stateDirectory = realPathOf(stateDirectory)
    this.roots = roots.map((root) => {
      if (existsSync(root) && statSync(root).isDirectory()) return realpathSync.native(root)
      throw new RoostError('USAGE', `--allow ${root} is not a directory`)
    })
  }

  /** Returns the real path of a file that need not exist. Throws `DENIED` unless tasks may use it. */
  check(path: string): string {
    const real = realPathOf(resolve(path))
    if (!this.roots.some((root) => isWithin(real, root)))
      throw new RoostError('DENIED', `${path} is outside the directories that this server may use`, {
        hint: 'name its directory, and that of any link target, with `roost serve tes --allow DIR`',
      })
    for (let above = real; above !== '/'; above = dirname(above))
      if (above === this.#stateDirectory || isPrivate(above))
        throw new RoostError('DENIED', `${path} is among roost's own keys and data`, { hint: 'use another directory' })
    return real
  }

  /** Checks an input, which is sent with everything in it. */
  checkInput(path: string): string {
    const real = this.check(path)
    if (!existsSync(real)) throw new RoostError('USAGE', `${path} does not exist on the server's machine`)
    if (isWithin(this.#stateDirectory, real))
      throw new RoostError('DENIED', `${path} contains this server's token`, { hint: 'use a narrower directory' })
    return real
  }

  async makeDirectory(path: string): Promise<void> {
    await mkdir(this.check(path), { recursive: true }).catch(unwritable(path))
  }

  /** Creates or replaces a file atomically. A link in its place is replaced, so that its target stays as it is. */
  async write(path: string, bytes: AsyncIterable<Uint8Array>, mode: number): Promise<void> {
    const directory = this.check(dirname(path))
    const temporary = join(directory, partNameFor(randomUUID()))
    await this.makeDirectory(directory)
    try {
      await writeFile(temporary, bytes, { flag: 'wx', mode, flush: true }).catch(unwritable(path))
      await rename(temporary, join(directory, basename(path))).catch(unwritable(path))
    } finally {
      await rm(temporary, { force: true })
    }
  }
}

function realPathOf(path: string): string {
  return existsSync(path) ? realpathSync.native(path) : join(realPathOf(dirname(path)), basename(path))
}

function unwritable(path: string): (thrown: unknown) => never {
  return (thrown) => {
    throw thrown instanceof RoostError ? thrown : diskError(thrown, `cannot write ${path}`, 'DIRECTORY_UNWRITABLE')
  }
}
