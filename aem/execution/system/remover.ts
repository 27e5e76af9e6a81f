import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { Mutex, RoostError } from '../../../overlay/index.ts'
import { spawnApart } from './spawn-clean.ts'

/** Paths that one process is given. */
const PATHS_COUNT_MAX = 200

/** Programs leave directories that their owner may not write to, as Go does with its modules. Neither command follows a link. */
const SCRIPT = 'rm -rf -- "$@" || { chmod -R -- u+rwx "$@"; rm -rf -- "$@"; }'

/**
 * Removes directories by a process of its own: a sandbox may have a million files, and even an empty one takes milliseconds, in which the daemon
 * would stand still. Those that come together go together, one process at a time.
 */
export class Remover {
  readonly #mutex = new Mutex()
  /** Those that wait for the process before theirs. */
  #next: { readonly paths: string[]; readonly tried: Promise<unknown> } | undefined

  /** With all that is in it. `STORE_FAILED` where something is left. */
  async remove(path: string): Promise<void> {
    if (this.#next === undefined || this.#next.paths.length === PATHS_COUNT_MAX) {
      const paths: string[] = []
      const tried = this.#mutex.run(() => this.#try(paths)).catch((cause: unknown) => cause)
      this.#next = { paths, tried }
    }
    this.#next.paths.push(path)
    const cause = await this.#next.tried
    if (existsSync(path)) throw new RoostError('STORE_FAILED', `${path} cannot be removed`, { cause })
  }

  async #try(paths: readonly string[]): Promise<void> {
    if (this.#next?.paths === paths) this.#next = undefined
    await once(spawnApart('/bin/sh', ['-c', SCRIPT, 'roost', ...paths], { stdio: 'ignore' }), 'exit')
  }
}
