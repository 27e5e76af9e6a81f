import { isBehind, PROTECTED_PER_OWNER_MAX } from './queue-order.ts'
import type { UnitRequest } from './request.ts'

/**
 * Groups a queue's requests by *kind*: those of one kind differ only in their ids and ages, so they keep their order
 * whatever the fair shares are. Once one of them cannot start, neither can those behind it. A plan therefore needs only
 * the first few of each kind, and a backlog of similar jobs does not slow it down.
 */
export class RequestKinds {
  /** Each kind's requests, in queue order. */
  readonly #kinds = new Map<string, UnitRequest[]>()

  add(request: UnitRequest): void {
    const kind = kindOf(request)
    const requests = this.#kinds.get(kind) ?? []
    requests.splice(positionIn(requests, request), 0, request)
    this.#kinds.set(kind, requests)
  }

  /** Removes a request that has been added. */
  delete(request: UnitRequest): void {
    const kind = kindOf(request)
    const requests = this.#kinds.get(kind)!
    requests.splice(positionIn(requests, request), 1)
    if (requests.length === 0) this.#kinds.delete(kind)
  }

  /** Returns the requests that decide a plan for this many free cores. They show which owners have a long backlog, too. */
  shortlist(freeCores: number): UnitRequest[] {
    const count = 1 + Math.max(freeCores, PROTECTED_PER_OWNER_MAX)
    const listed: UnitRequest[] = []
    for (const requests of this.#kinds.values())
      for (let at = 0; at < count && at < requests.length; at++) listed.push(requests[at]!)
    return listed
  }
}

function kindOf({ unitId: _unitId, queuedAtMs: _queuedAtMs, ...terms }: UnitRequest): string {
  return JSON.stringify(terms)
}

/** Returns how many of a kind's requests are ahead of this one. */
function positionIn(requests: readonly UnitRequest[], request: UnitRequest): number {
  let low = 0
  let high = requests.length
  while (low < high) {
    const middle = (low + high) >> 1
    if (isBehind(request, requests[middle]!)) low = middle + 1
    else high = middle
  }
  return low
}
