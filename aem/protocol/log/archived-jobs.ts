import type { PeerId } from '../../../overlay/index.ts'
import { EVENTS_COUNT_MAX, parseElementId, submittedIdOf, type JobId } from '../base/index.ts'
import {
  jobNotFound,
  positionOf,
  upToEnd,
  viewOf,
  type CheckedStatement,
  type JobEvent,
  type JobView,
  type VerifiedSubmission,
} from '../model/index.ts'
import type { JobArchive } from '../ports/index.ts'
import { elementEvents } from './element-log.ts'
import { keyOf } from './idempotency-keys.ts'

/** Returns an idempotency key qualified by its origin, since an archive holds the jobs of several origins. */
export function archiveKeyOf(origin: PeerId, job: CheckedStatement): string | undefined {
  const key = keyOf(job)
  return key && `${origin} ${key}`
}

/** Finished jobs that their controllers have evicted. They never change, so any node with the log can serve them. */
export class ArchivedJobs {
  readonly #archive: JobArchive | undefined

  constructor(archive: JobArchive | undefined) {
    this.#archive = archive
  }

  async has(jobId: JobId): Promise<boolean> {
    return ((await this.#archive?.read(jobId)) ?? []).length > 0
  }

  /** Returns the archived job with this id or idempotency key. */
  async submitted(jobId: JobId, signed: VerifiedSubmission): Promise<JobView | undefined> {
    if (await this.has(jobId)) return this.find(jobId)
    const key = keyOf(signed) && archiveKeyOf(signed.submission.controller, signed)
    const keyedId = key && (await this.#archive?.keyed(key))
    return keyedId ? this.find(keyedId) : undefined
  }

  /** Returns an archived job or element. Its checkpoints are omitted, which tells their keepers to delete them. */
  async find(jobId: JobId): Promise<JobView> {
    const log = await this.#log(submittedIdOf(jobId))
    const element = parseElementId(jobId)?.element
    const { checkpoints: _checkpoints, ...view } = viewOf(element === undefined ? log : log.slice(0, 1))!
    if (element === undefined) return view
    if (!view.array || positionOf(view.array, element) === undefined) throw jobNotFound(jobId)
    return viewOf(elementEvents(log, element))!
  }

  /** Returns a page of an archived job's events. */
  async events(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]> {
    return upToEnd(await this.#log(jobId))
      .filter(({ number }) => number >= fromNumber)
      .slice(0, EVENTS_COUNT_MAX)
  }

  async #log(jobId: JobId): Promise<readonly JobEvent[]> {
    const log = (await this.#archive?.read(jobId)) ?? []
    if (log.length === 0) throw jobNotFound(jobId)
    return log
  }
}
