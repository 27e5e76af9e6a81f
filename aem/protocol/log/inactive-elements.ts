import { Mutex } from '../../../overlay/index.ts'
import { parseElementId, type JobId } from '../base/index.ts'
import { exitCodesIn, viewOf, jobNotFound, type JobEvent, type JobView } from '../model/index.ts'
import { elementEvents, submissionOf } from './element-log.ts'
import { amend } from '../jobspec/index.ts'

/** How many neighbouring indexes share a list of log entries. */
const BUCKET_COUNT = 64

/**
 * Derives the state of waiting and finished elements from their array's log. It indexes the last log, because clients
 * usually read many elements in a row.
 */
export class InactiveElements {
  readonly #mutex = new Mutex()
  readonly #buckets = new Map<number, JobEvent[]>()
  #updates: (JobEvent & { readonly type: 'updated' })[] = []
  #first: JobEvent | undefined
  #last: JobEvent | undefined

  /** Returns an element's state. `read` loads the array's log from an event number on. */
  view(array: JobView, id: JobId, read: (from: number) => Promise<readonly JobEvent[]>): Promise<JobView> {
    return this.#mutex.run(async () => {
      const { element } = parseElementId(id)!
      const isKept = this.#first?.type === 'submitted' && this.#first.jobId === array.id
      const from = isKept ? this.#last!.number + 1 : 1
      if (from <= array.lastNumber)
        for (const entry of await read(from)) if (entry.number <= array.lastNumber) this.#add(entry)
      const first = this.#first
      if (first?.type !== 'submitted' || first.jobId !== array.id) throw jobNotFound(id)
      const entries = this.#buckets.get(Math.floor(element / BUCKET_COUNT)) ?? []
      const end = this.#last?.type === 'ended' ? [this.#last] : []
      const view = viewOf(elementEvents([first, ...entries, ...end], element))
      if (view) return this.#withUpdate(view, element, entries)
      const waiting = viewOf([submissionOf(first, { element, atMs: first.atMs })])!
      return {
        ...waiting,
        description: array.description,
        state: 'queued',
        reason: 'waiting for its turn in the array',
      }
    })
  }

  /** Applies the update with which an element ran in a range. Other elements log their updates themselves. */
  #withUpdate(view: JobView, element: number, entries: readonly JobEvent[]): JobView {
    if (this.#updates.length === 0) return view
    const finish = entries.find(
      (entry) => entry.type === 'range-finished' && exitCodesIn(entry.results).some((one) => one.element === element),
    )
    const update = finish && this.#updates.findLast(({ number }) => number < finish.number)
    return update ? { ...view, description: amend(view.description, update) } : view
  }

  #add(entry: JobEvent): void {
    if (entry.type === 'submitted') {
      this.#first = entry
      this.#buckets.clear()
      this.#updates = []
    }
    if (entry.type === 'updated') this.#updates.push(entry)
    this.#last = entry
    if (entry.type !== 'elements' && entry.type !== 'range-finished') return
    for (const { element } of entry.type === 'elements' ? entry.events : exitCodesIn(entry.results)) {
      const key = Math.floor(element / BUCKET_COUNT)
      const bucket = this.#buckets.get(key) ?? []
      if (bucket.at(-1) !== entry) bucket.push(entry)
      this.#buckets.set(key, bucket)
    }
  }
}
