import { parseElementId, type JobId } from '../base/index.ts'
import { viewOf, type JobEvent, type JobView } from '../model/index.ts'
import { elementEvents, submissionOf } from './element-log.ts'

/**
 * Derives the state of waiting and finished elements from their array's log. It caches the last log, because clients
 * usually read many elements in a row.
 */
export class InactiveElements {
  #log: readonly JobEvent[] = []

  /** Returns an element's state. `read` loads the array's log. */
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
