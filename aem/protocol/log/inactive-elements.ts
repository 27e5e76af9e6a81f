import { parseElementId, type JobId } from '../base/index.ts'
import { viewOf, type JobEvent, type JobView } from '../model/index.ts'
import { elementEvents, submissionOf } from './element-log.ts'

/**
 * Elements that are not under way, as the log of their array tells them. The log that was read last is kept: who wants one element's output
 * mostly wants that of the others too.
 */
export class InactiveElements {
  #log: readonly JobEvent[] = []

  /** `read` gives the log of the array. */
  async view(array: JobView, id: JobId, read: () => Promise<readonly JobEvent[]>): Promise<JobView> {
    const { element } = parseElementId(id)!
    const isKept = this.#log[0]?.type === 'submitted' && this.#log[0].jobId === array.id
    const kept = isKept ? elementEvents(this.#log, element) : []
    if (kept.at(-1)?.type === 'ended') return viewOf(kept)!
    if (!isKept || this.#log.length < array.lastNumber) this.#log = await read()
    const view = viewOf(elementEvents(this.#log, element))
    if (view) return view
    const [first] = this.#log
    const waiting = viewOf([submissionOf(first!, { element, atMs: first!.atMs })])!
    return { ...waiting, state: 'queued', reason: 'waiting for its turn in the array' }
  }
}
