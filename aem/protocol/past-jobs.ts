import { positionOf } from './array/index.ts'
import { jobNotFound } from './controller.ts'
import type { JobEvent } from './events.ts'
import { parseElementId, submittedIdOf, type JobId } from './ids.ts'
import { viewOf, type JobView } from './job-view.ts'
import { elementEvents } from './orchestration/index.ts'
import { EVENTS_COUNT_MAX } from './shapes.ts'
import type { JobArchive } from './stores.ts'

/** Jobs that have ended and that no controller holds any more. Nothing happens to them, so whoever has the log of one answers for it. */
export class PastJobs {
  readonly #archive: JobArchive | undefined

  constructor(archive: JobArchive | undefined) {
    this.#archive = archive
  }

  async has(jobId: JobId): Promise<boolean> {
    return (await this.#archive?.ids(jobId, 1))?.[0] === jobId
  }

  /** As `Controller.find`. */
  async find(jobId: JobId): Promise<JobView> {
    const log = await this.#log(submittedIdOf(jobId))
    const view = viewOf(log)!
    const element = parseElementId(jobId)?.element
    if (element === undefined) return view
    if (!view.array || positionOf(view.array, element) === undefined) throw jobNotFound(jobId)
    return viewOf(elementEvents(log, element))!
  }

  /** As `Controller.events`. */
  async events(jobId: JobId, fromNumber: number): Promise<readonly JobEvent[]> {
    return (await this.#log(jobId)).filter(({ number }) => number >= fromNumber).slice(0, EVENTS_COUNT_MAX)
  }

  async #log(jobId: JobId): Promise<readonly JobEvent[]> {
    const log = (await this.#archive?.read(jobId)) ?? []
    if (log.length === 0) throw jobNotFound(jobId)
    return log
  }
}
