import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { Mutex, RoostError } from '../../../overlay/index.ts'
import { spawnClean } from './spawn-clean.ts'

/** Maximum number of paths per `rm` process. */
const PATHS_COUNT_MAX = 200

/** Retries after chmod, because programs such as Go leave read-only directories. Neither command follows links. */
const SCRIPT = 'rm -rf -- "$@" || { chmod -R -- u+rwx "$@"; rm -rf -- "$@"; }'

/**
 * Removes directories in a child process, so that the daemon does not block: a sandbox may have a million files, and
 * even an empty one takes milliseconds. Concurrent requests are batched, with one process at a time.
 */
export class Remover {
  readonly #mutex = new Mutex()
  /** The batch that is waiting for the current process to finish. */
  #next: { readonly paths: string[]; readonly tried: Promise<unknown> } | undefined

  /** Removes a directory tree. Throws `STORE_FAILED` if anything remains. */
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
    await once(spawnClean('/bin/sh', ['-c', SCRIPT, 'roost', ...paths], { stdio: 'ignore' }), 'exit')
  }
}
