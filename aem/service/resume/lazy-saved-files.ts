import { existsSync, readdirSync } from 'node:fs'
import type { ReportFailure } from '../../../overlay/index.ts'
import type { MovedResults } from '../../../overlay/contract/index.ts'
import type { CheckpointOrder, CopyState, JobId, JobView } from '../../protocol/index.ts'
import { boundedJson, copyStateSchema, JOB_BYTES_MAX, savingJobSchema, type SavingJob } from '../http/index.ts'
import type { RemoteJobs } from '../peers/index.ts'
import { savingJobOf } from './known-jobs.ts'
import type { Dependencies, SavedFiles } from './saved-files.ts'

/** How long a controller has to describe a job, and a keeper to report on a copy. */
const TIMEOUT_MS = { lookUp: 5_000, copy: 120_000 } as const

interface LazyDependencies extends Omit<Dependencies, 'lookUp'> {
  readonly controls: (jobId: JobId) => Promise<boolean>
  /** Returns a job that this node controls or has archived. */
  readonly find: (jobId: JobId) => Promise<JobView>
  readonly remoteJobs: Pick<RemoteJobs, 'ask'>
}

/** Loads `SavedFiles` once a job needs it. */
export class LazySavedFiles {
  readonly #dependencies: LazyDependencies
  readonly #stopping = new AbortController()
  #loaded: Promise<SavedFiles> | undefined
  #files: SavedFiles | undefined

  constructor(dependencies: LazyDependencies) {
    this.#dependencies = dependencies
  }

  load(): Promise<SavedFiles> {
    this.#loaded ??= import('./saved-files.ts').then((module) => {
      this.#files = new module.SavedFiles(
        { ...this.#dependencies, lookUp: (jobId) => this.#lookUp(jobId) },
        this.#stopping.signal,
      )
      return this.#files
    })
    return this.#loaded
  }

  /** Describes a job as its controller. Throws `JOB_NOT_FOUND` on any other node. */
  async describe(jobId: JobId): Promise<SavingJob> {
    const { host, find } = this.#dependencies
    return { ...savingJobOf(await find(jobId)), leader: host.self }
  }

  async #lookUp(jobId: JobId): Promise<SavingJob> {
    const { controls, remoteJobs } = this.#dependencies
    if (await controls(jobId)) return this.describe(jobId)
    const signal = AbortSignal.timeout(TIMEOUT_MS.lookUp)
    const response = await remoteJobs.ask(jobId, `/jobs/${jobId}/checkpoints`, { signal })
    return savingJobSchema.parse(await boundedJson(response, JOB_BYTES_MAX))
  }

  /** Asks a keeper, as the job's controller, to check a checkpoint and to pass it on. */
  async order({ from, ...order }: CheckpointOrder): Promise<CopyState> {
    const { host, controllers } = this.#dependencies
    if (from === host.self) return (await this.load()).keeper.copy(order, from)
    const response = await controllers.ask(from, `/jobs/${order.jobId}/checkpoints/${order.checkpoint}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ to: order.to }),
      signal: AbortSignal.any([this.#stopping.signal, AbortSignal.timeout(TIMEOUT_MS.copy)]),
    })
    return copyStateSchema.parse(await boundedJson(response, JOB_BYTES_MAX)).state
  }

  /** Resumes following the copies that an earlier run of the daemon has stored. */
  async start(): Promise<void> {
    const { root } = this.#dependencies
    if (existsSync(root) && readdirSync(root).length > 0) await this.load()
  }

  /** Reports the copies that would be lost with this node. */
  status(options?: { readonly isDryRun: boolean }): MovedResults {
    return this.#files?.keeper.watch.status(options) ?? { pendingCount: 0, losses: [] }
  }

  /** Lists the directories of the copies that exceed the lent disk space while other nodes fetch them. */
  inTransit(): string[] {
    return this.#files?.inTransit() ?? []
  }

  /** Removes old copies. An error goes to `fail`, or else to the log. */
  async sweep(fail?: ReportFailure): Promise<void> {
    if (existsSync(this.#dependencies.root)) await (await this.load()).keeper.collectGarbage(undefined, fail)
  }

  stop(): void {
    this.#stopping.abort()
  }
}
