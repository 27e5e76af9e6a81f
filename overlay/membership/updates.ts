import type { PeerId } from '../env/index.ts'
import { DESCRIPTOR_COUNT_MAX, UPDATE_COUNT_MAX, type Update } from './messages.ts'

/**
 * The updates waiting to be gossiped, with only the latest for each peer. Those sent least often go first, so that
 * fresh updates overtake old ones (SWIM, section 4.1).
 */
export class UpdateQueue {
  readonly #countMax: number
  /** The queued updates, sorted by transmission count; ties are in FIFO order. */
  #waiting: Waiting[] = EMPTY_QUEUE

  constructor(options: { readonly countMax: number }) {
    this.#countMax = options.countMax
  }

  get count(): number {
    return this.#waiting.length
  }

  /** Whether any update is to be gossiped, and not only piggybacked. */
  get hasRumours(): boolean {
    return this.#waiting.some(({ piggybackCount }) => piggybackCount === undefined)
  }

  /** Queues an update. With `piggybackCount`, it is sent at most that often and needs no messages of its own. */
  put(update: Update, piggybackCount?: number): void {
    const peer = subjectOf(update)
    const waiting = this.#waiting === EMPTY_QUEUE ? (this.#waiting = []) : this.#waiting
    const earlier = waiting.findIndex((one) => one.peer === peer)
    if (earlier >= 0) waiting.splice(earlier, 1)
    else if (waiting.length >= this.#countMax) waiting.splice(firstOf(waiting, waiting.at(-1)!.repeats), 1)
    waiting.splice(firstOf(waiting, 1), 0, { peer, update, repeats: 0, piggybackCount })
  }

  /** Returns the updates for one message. An update leaves the queue after `repeatsMax` transmissions. */
  take(repeatsMax: number): readonly Update[] {
    if (this.#waiting.length === 0) return NO_UPDATES
    const taken: Update[] = []
    const again: Waiting[] = []
    const rest: Waiting[] = []
    let descriptorCount = 0
    for (const waiting of this.#waiting) {
      const { update } = waiting
      if (taken.length === UPDATE_COUNT_MAX || (update.type === 'alive' && ++descriptorCount > DESCRIPTOR_COUNT_MAX)) {
        rest.push(waiting)
        continue
      }
      taken.push(update)
      if (++waiting.repeats < (waiting.piggybackCount ?? repeatsMax)) again.push(waiting)
    }
    this.#waiting = rest.length + again.length === 0 ? EMPTY_QUEUE : merge(rest, again)
    return taken
  }
}

export const NO_UPDATES: readonly Update[] = Object.freeze([])

export function subjectOf(update: Update): PeerId {
  return update.type === 'alive' ? update.descriptor.peer : update.peer
}

interface Waiting {
  /** The update's subject, cached because each insertion scans the queue, which holds hundreds after a partition. */
  readonly peer: PeerId
  readonly update: Update
  readonly piggybackCount: number | undefined
  repeats: number
}

/** A shared empty queue, which saves memory in large simulations. It must never be modified. */
const EMPTY_QUEUE: Waiting[] = []

/** Returns the index of the first update sent at least `repeats` times. */
function firstOf(waiting: readonly Waiting[], repeats: number): number {
  const place = waiting.findIndex((each) => each.repeats >= repeats)
  return place < 0 ? waiting.length : place
}

/** Merges two sorted queues. On a tie, entries of the first come first. */
function merge(one: readonly Waiting[], other: readonly Waiting[]): Waiting[] {
  const merged: Waiting[] = []
  let next = 0
  for (const waiting of one) {
    while (next < other.length && other[next]!.repeats < waiting.repeats) merged.push(other[next++]!)
    merged.push(waiting)
  }
  while (next < other.length) merged.push(other[next++]!)
  return merged
}
