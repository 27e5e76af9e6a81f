import {
  accessSync,
  constants,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { join, resolve } from 'node:path'
import { RoostError } from '../../overlay/error/index.ts'
import { outcomeLine, parseOutcome, type Result } from './outcome.ts'

/** Entries of the default directory are deleted once they have not been used for this long. */
const UNUSED_MS_MAX = 30 * 86_400_000

/**
 * Keeps each finished run in a file named by its key. There is no index and no lock, so sweeps can share the directory
 * and be killed at any time. A damaged file counts as missing.
 */
export class ResultStore {
  readonly directory: string
  readonly #isCache: boolean

  constructor(directory?: string) {
    this.#isCache = directory === undefined
    this.directory = resolve(
      directory ?? join(process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache'), 'roost', 'sweeps'),
    )
  }

  /** Creates the directory, and prunes the default one except for `keys`. Throws `USAGE` if it is not writable. */
  open(keys: readonly string[]): void {
    this.#writing('USAGE', () => {
      mkdirSync(this.directory, { recursive: true, mode: 0o700 })
      accessSync(this.directory, constants.W_OK)
      const [used, now] = [new Set(keys), new Date()]
      for (const name of this.#isCache ? readdirSync(this.directory) : []) {
        const path = join(this.directory, name)
        const usedMs = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Infinity
        if (used.has(name)) utimesSync(path, now, now)
        else if (now.getTime() - usedMs > UNUSED_MS_MAX) this.remove(name)
      }
    })
  }

  read(key: string): Result | undefined {
    try {
      const outcome = parseOutcome(key, readFileSync(join(this.directory, key), 'utf8'))
      return outcome && 'values' in outcome ? outcome : undefined
    } catch {
      return undefined
    }
  }

  write(key: string, result: Result): void {
    const path = join(this.directory, key)
    this.#writing('SWEEP_FAILED', () => {
      writeFileSync(`${path}.${process.pid}`, outcomeLine(key, result))
      renameSync(`${path}.${process.pid}`, path)
    })
  }

  remove(name: string): void {
    rmSync(join(this.directory, name), { recursive: true, force: true })
  }

  #writing(code: 'USAGE' | 'SWEEP_FAILED', write: () => void): void {
    try {
      write()
    } catch (cause) {
      throw new RoostError(code, `cannot save results in ${this.directory}: ${(cause as NodeJS.ErrnoException).code}`, {
        cause,
        hint: 'choose a writable directory with free space with --state',
      })
    }
  }
}
