import { existsSync, readdirSync } from 'node:fs'
import type { ReportFailure } from '../../../overlay/index.ts'
import type { MovedResults } from '../../../overlay/contract/index.ts'
import type { Dependencies, SavedFiles } from './saved-files.ts'

/** Loads `SavedFiles` once a job needs it. */
export class LazySavedFiles {
  readonly #dependencies: Dependencies
  readonly #stopping = new AbortController()
  #loaded: Promise<SavedFiles> | undefined
  #files: SavedFiles | undefined

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  load(): Promise<SavedFiles> {
    this.#loaded ??= import('./saved-files.ts').then((module) => {
      this.#files = new module.SavedFiles(this.#dependencies, this.#stopping.signal)
      return this.#files
    })
    return this.#loaded
  }

  /** Resumes passing on the copies that an earlier run of the daemon has stored. */
  async start(): Promise<void> {
    const { root } = this.#dependencies
    if (existsSync(root) && readdirSync(root).length > 0) await this.load()
  }

  /** Reports the copies that would be lost with this node. */
  status(options?: { readonly isDryRun: boolean }): MovedResults {
    return this.#files?.repair.status(options) ?? { pendingCount: 0, losses: [] }
  }

  /** Lists the directories of the copies that exceed the lent disk space while other nodes fetch them. */
  inTransit(): string[] {
    return this.#files?.inTransit() ?? []
  }

  /** Removes old copies. An error goes to `fail`, or else to the log. */
  async sweep(fail?: ReportFailure): Promise<void> {
    if (existsSync(this.#dependencies.root)) await (await this.load()).collectGarbage(undefined, fail)
  }

  stop(): void {
    this.#stopping.abort()
  }
}
