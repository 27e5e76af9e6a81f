import { BoundedMap } from '../../../overlay/index.ts'
import { elementIdOf, type JobId } from '../base/index.ts'
import type { JobEvent } from '../model/index.ts'

/** How many units are remembered. The wait for a forgotten one starts again at a takeover. */
const UNITS_COUNT_MAX = 10_000

/**
 * When a replica saw each unit's lease being closed (`extended-leases.ts`). That is never earlier than the last renewal, and
 * needs no agreement between clocks.
 */
export class LeaseClosures {
  readonly #nowMs: (() => number) | undefined
  #seenMs = new BoundedMap<string, number>(UNITS_COUNT_MAX)

  constructor(nowMs: (() => number) | undefined) {
    this.#nowMs = nowMs
  }

  note(jobId: JobId, event: JobEvent): void {
    if (event.type === 'elements') for (const one of event.events) this.#note(one.event, jobId, one.element)
    else this.#note(event, jobId)
  }

  #note(event: JobEvent, jobId: JobId, element?: number): void {
    if (event.type !== 'leased' || !event.isClosed || !this.#nowMs) return
    const id = element === undefined ? jobId : elementIdOf(jobId, element)
    for (const index of event.units) this.#seenMs.renew(`${id} ${index}`, this.#nowMs())
  }

  /** Returns the monotonic time of a unit's last closure, if this replica saw it. */
  of(jobId: JobId, index: number): number | undefined {
    return this.#seenMs.get(`${jobId} ${index}`)
  }

  /** Forgets all closures, because a snapshot may include later ones. */
  forget(): void {
    this.#seenMs = new BoundedMap(UNITS_COUNT_MAX)
  }
}
