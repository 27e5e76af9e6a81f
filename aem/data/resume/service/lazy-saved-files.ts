import { existsSync } from 'node:fs'
import type { Dependencies, SavedFiles } from './saved-files.ts'

const SWEEP_MS = 5 * 60_000

/** Loads `SavedFiles` once a job needs it, and removes old copies periodically. */
export class LazySavedFiles {
  readonly #dependencies: Dependencies
  readonly #stopping = new AbortController()
  readonly #timer = setInterval(() => void this.sweep(), SWEEP_MS).unref()
  #loaded: Promise<SavedFiles> | undefined

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  load(): Promise<SavedFiles> {
    this.#loaded ??= import('./saved-files.ts').then(
      (module) => new module.SavedFiles(this.#dependencies, this.#stopping.signal),
    )
    return this.#loaded
  }

  async sweep(): Promise<void> {
    if (existsSync(this.#dependencies.root)) await (await this.load()).collectGarbage()
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#stopping.abort()
  }
}
