import { Heap } from './heap.ts'
import type { UnitRequest } from './request.ts'

/**
 * Sorts a node's queue by priority, then by a score as in Slurm's multifactor plugin: the owner's fair-share factor (0
 * to 1) plus the waiting time in units of `AGE_MS`. Age is not capped, so a unit of equal priority that arrives
 * `AGE_MS` later can never overtake. All units age at the same rate, so no clock is needed. Ties are broken by unit id,
 * never by arrival at the node.
 *
 * Fair share differs between nodes, but two gangs must be in the same order everywhere, or each could block the other.
 * The positions that gangs get from the score are therefore reassigned among them by `compareGangs`. One light user's
 * gang thus pulls all older gangs forward. So that this does not starve single units, a gang does not pass one that is
 * both older and better ranked.
 */
export function inOrder(requests: readonly UnitRequest[], factorOf: (owner: string) => number): readonly UnitRequest[] {
  const order = new QueueOrder(requests, factorOf)
  return Array.from({ length: requests.length }, () => order.next()!)
}

/** Yields requests lazily in the order of `inOrder`, so that planning need not sort the whole queue. */
export class QueueOrder implements Order {
  readonly #places: Heap<Place>
  readonly #gangs: Heap<Place>
  /** The single units that may precede a gang out of position, best first, and those that have. */
  readonly #protected: Set<Place>
  readonly #advanced = new Set<Place>()

  constructor(requests: readonly UnitRequest[], factorOf: (owner: string) => number) {
    const factors = new Map<string, number>()
    const places = requests.map((request): Place => {
      let factor = factors.get(request.owner)
      if (factor === undefined) factors.set(request.owner, (factor = factorOf(request.owner)))
      return { request, merit: factor - request.queuedAtMs / AGE_MS }
    })
    const gangs = places.filter(({ request }) => request.gang !== undefined)
    this.#protected = new Set(gangs.length > 1 ? protectedAmong(places) : [])
    this.#places = new Heap(comparePlaces, places)
    this.#gangs = new Heap((one, other) => compareGangs(one.request, other.request), gangs)
  }

  next(): UnitRequest | undefined {
    while (this.#places.first && this.#advanced.has(this.#places.first)) this.#places.pop()
    const place = this.#places.first
    if (!place) return undefined
    const senior = place.request.gang && this.#seniorTo(this.#gangs.first!)
    this.#protected.delete(senior ?? place)
    if (senior) {
      this.#advanced.add(senior)
      return senior.request
    }
    this.#places.pop()
    return (place.request.gang ? this.#gangs.pop()! : place).request
  }

  /** Returns the best protected unit that is both older and better ranked than a gang. */
  #seniorTo(gang: Place): Place | undefined {
    for (const single of this.#protected) {
      if (comparePlaces(single, gang) > 0) break
      if (single.request.queuedAtMs < gang.request.queuedAtMs) return single
    }
    return undefined
  }

  /** Drops unwanted units. Gang positions stay if any gang is wanted, because they are assigned only when reached. */
  keep(isWanted: (request: UnitRequest) => boolean): void {
    const keepsGangs = this.#gangs.some(({ request }) => isWanted(request))
    this.#places.keep(({ request }) => (request.gang ? keepsGangs : isWanted(request)))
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

/**
 * The most single units that one owner may have queued for them to be protected from gangs. A heavy user's long backlog
 * would otherwise delay every gang behind that user's own.
 */
export const PROTECTED_PER_OWNER_MAX = 16
/** Bounds the work for each gang in a plan. */
const PROTECTED_COUNT_MAX = 128

function protectedAmong(places: readonly Place[]): Place[] {
  const singles = places.filter(({ request }) => request.gang === undefined)
  const byOwner = [...Map.groupBy(singles, ({ request }) => request.owner).values()]
  const few = byOwner.filter(({ length }) => length <= PROTECTED_PER_OWNER_MAX).flat()
  return few.sort(comparePlaces).slice(0, PROTECTED_COUNT_MAX)
}

function comparePlaces(one: Place, other: Place): number {
  return (
    other.request.priority - one.request.priority ||
    other.merit - one.merit ||
    compareTexts(one.request.unitId, other.request.unitId)
  )
}

/** Returns whether one unit ranks behind another of the same user. */
export function isBehind(one: UnitRequest, other: UnitRequest): boolean {
  if (one.priority !== other.priority) return one.priority < other.priority
  if (one.queuedAtMs !== other.queuedAtMs) return one.queuedAtMs > other.queuedAtMs
  return one.unitId > other.unitId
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
