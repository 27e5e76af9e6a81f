import { Heap } from './heap.ts'
import type { UnitRequest } from './request.ts'

/**
 * Sorts a node's queue by priority, then by a score as in Slurm's multifactor plugin: the owner's fair-share factor (0
 * to 1) plus the waiting time in units of `AGE_MS`. Age is not capped, so a unit of equal priority that arrives
 * `AGE_MS` later can never overtake. All units age at the same rate, so no clock is needed. Ties are broken by unit id,
 * never by arrival at the node.
 *
 * Fair share differs between nodes, but two gangs must be in the same order everywhere, or each could block the other.
 * The positions that gangs get from the score are therefore reassigned among them by `compareGangs`. Single units keep
 * their positions.
 */
export function inOrder(requests: readonly UnitRequest[], factorOf: (owner: string) => number): readonly UnitRequest[] {
  const order = new QueueOrder(requests, factorOf)
  return Array.from({ length: requests.length }, () => order.next()!)
}

/** Yields requests lazily in the order of `inOrder`, so that planning need not sort the whole queue. */
export class QueueOrder implements Order {
  readonly #places: Heap<Place>
  readonly #gangs: Heap<UnitRequest>

  constructor(requests: readonly UnitRequest[], factorOf: (owner: string) => number) {
    const factors = new Map<string, number>()
    const places = requests.map((request): Place => {
      let factor = factors.get(request.owner)
      if (factor === undefined) factors.set(request.owner, (factor = factorOf(request.owner)))
      return { request, merit: factor - request.queuedAtMs / AGE_MS }
    })
    const gangs = requests.filter(({ gang }) => gang !== undefined)
    this.#places = new Heap(comparePlaces, places)
    this.#gangs = new Heap(compareGangs, gangs)
  }

  next(): UnitRequest | undefined {
    const request = this.#places.pop()?.request
    return request?.gang ? this.#gangs.pop() : request
  }

  /** Drops unwanted single units. Gang positions stay, because they are assigned only when they are reached. */
  keep(isWanted: (request: UnitRequest) => boolean): void {
    this.#places.keep(({ request }) => request.gang !== undefined || isWanted(request))
  }
}

/** A cursor over requests in scheduling order. */
export interface Order {
  /** Removes and returns the next request. */
  next(): UnitRequest | undefined
  /** Allows the cursor to skip unwanted requests from now on. */
  keep(isWanted: (request: UnitRequest) => boolean): void
}

/** Wraps a sorted list as an `Order`. */
export function listed(requests: readonly UnitRequest[]): Order {
  let place = 0
  return { next: () => requests[place++], keep: () => {} }
}

interface Place {
  readonly request: UnitRequest
  readonly merit: number
}

function comparePlaces(one: Place, other: Place): number {
  return (
    other.request.priority - one.request.priority ||
    other.merit - one.merit ||
    compareTexts(one.request.unitId, other.request.unitId)
  )
}

/** Compares gangs in a way that all nodes agree on: by priority, then age, then job id. */
function compareGangs(one: UnitRequest, other: UnitRequest): number {
  return (
    other.priority - one.priority ||
    (one.gang?.sinceMs ?? 0) - (other.gang?.sinceMs ?? 0) ||
    compareTexts(one.gang?.jobId ?? '', other.gang?.jobId ?? '') ||
    compareTexts(one.unitId, other.unitId)
  )
}

/**
 * The waiting time that outweighs the whole range of the fair-share factor. A longer time is fairer between users, but
 * makes heavy users wait longer.
 */
export const AGE_MS = 24 * 3_600_000

/** The waiting time that a node takes on trust. More keeps the order better after a restart, but rewards a lie more. */
const TRUSTED_AGE_MS = 3_600_000

/** Compresses a claimed waiting time to less than twice `TRUSTED_AGE_MS`. Longer times stay longer. */
export function believedAgeMs(claimedMs: number): number {
  return claimedMs <= TRUSTED_AGE_MS ? claimedMs : TRUSTED_AGE_MS * (2 - TRUSTED_AGE_MS / claimedMs)
}

function compareTexts(one: string, other: string): number {
  if (one === other) return 0
  return one < other ? -1 : 1
}
