import { DESCRIPTOR_LIFE_MS, hashOf, keyOf, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Cell } from './cell.ts'
import { EVERYONE, NOBODY, type Claim } from './messages.ts'

/** What a message of news says, to whom it goes, and who is to hear of it from there. */
export interface Told {
  readonly hearers: readonly PeerId[]
  readonly descriptors: readonly Descriptor[]
  readonly gone: readonly Claim[]
  readonly within: number
}

/**
 * How news goes around a cell in two steps. A cell falls into about as many parts as each has members. Who has news first tells
 * one member of each part, its head; each head gathers what it is told for a moment, and tells its part. So everyone hears once, of
 * several things at a time, where a rumour passed on by all who had not heard it comes two or three times to most and never to a few. All go by
 * the same heads for a while, which is what makes news of many come together.
 *
 * What is lost with a head, an exchange soon brings to somebody of its part. That one waits for the head's word, and where none comes tells the part
 * itself, which ends the wait of others (the suppression of Floyd et al., "A Reliable Multicast Framework for Light-weight Sessions and Application
 * Level Framing", 1997).
 */
export class Relay {
  readonly #cell: Cell
  readonly #countMax: number
  /** News first told here, and news handed to this node as a head; most cells have none at most times. */
  #first: News | undefined
  #handed: News | undefined
  #within = NOBODY
  /** News that came another way, and of which no head has told: by hash, in the order in which it is due. */
  #expected: Map<number, { readonly descriptor: Descriptor; readonly dueMs: number }> | undefined

  constructor(cell: Cell, options: { readonly countMax: number }) {
    this.#cell = cell
    this.#countMax = options.countMax
  }

  /** What does not fit is left to the exchanges. */
  tell(descriptor: Descriptor, within: number): void {
    const { descriptors } = this.#newsFor(within)
    if (descriptors.length < this.#countMax) descriptors.push(descriptor)
  }

  tellGone(claim: Claim, within: number): void {
    const { gone } = this.#newsFor(within)
    if (gone.length < this.#countMax) gone.push(claim)
  }

  /** All that is to be sent now. Members take turns as heads, by the number of the turn that it is. */
  take(own: Descriptor, turn: number): Told[] {
    const told: Told[] = []
    if (this.#first !== undefined) told.push(this.#toHeads(own, this.#first, turn))
    if (this.#handed !== undefined) told.push(toEach(this.#cell.partOf(keyOf(own), this.#within), own, this.#handed))
    this.#first = undefined
    this.#handed = undefined
    this.#within = NOBODY
    return told
  }

  /** Waits until `dueMs` to be told of this, and says whether it does: what does not fit is left to the exchanges. */
  expect(descriptor: Descriptor, dueMs: number): boolean {
    const expected = (this.#expected ??= new Map())
    if (expected.size >= EXPECTED_COUNT_MAX) return false
    expected.set(hashOf(descriptor), { descriptor, dueMs })
    return true
  }

  noteTold(descriptor: Descriptor): void {
    this.#expected?.delete(hashOf(descriptor))
  }

  /** What was waited for in vain and still holds, for all of this node's part. */
  takeOverdue(own: Descriptor, nowMs: number): Told[] {
    const cell = this.#cell
    const overdue: Descriptor[] = []
    for (const { descriptor, dueMs } of this.#expected?.values() ?? []) {
      if (dueMs > nowMs) break
      this.noteTold(descriptor)
      if (cell.get(descriptor.peer)?.sequence === descriptor.sequence) overdue.push(descriptor)
    }
    if (this.#expected?.size === 0) this.#expected = undefined
    if (overdue.length === 0) return []
    return [toEach(cell.partOf(keyOf(own), cell.partBits), own, { descriptors: overdue, gone: [] })]
  }

  #toHeads(own: Descriptor, news: News, turn: number): Told {
    const cell = this.#cell
    if (cell.count <= DIRECT_COUNT) return toEach(cell.descriptors(), own, news)
    const within = cell.partBits
    const hearers: PeerId[] = []
    for (let part = 0; part < 1 << within; part++) {
      const head = headOf(cell.partAt(part, within), turn, news)
      if (head === undefined) continue
      if (head.peer === own.peer) this.#hand(news, within)
      else hearers.push(head.peer)
    }
    return { hearers, ...news, within }
  }

  #hand({ descriptors, gone }: News, within: number): void {
    for (const descriptor of descriptors) this.tell(descriptor, within)
    for (const claim of gone) this.tellGone(claim, within)
  }

  #newsFor(within: number): News {
    if (within === EVERYONE) return (this.#first ??= nothing())
    this.#within = Math.min(this.#within, within)
    return (this.#handed ??= nothing())
  }
}

/** Old words are not passed on again: who repeats them would have whole cells send. */
export function isYoung({ expiresMs }: Descriptor, wallMs: number): boolean {
  return expiresMs > wallMs + DESCRIPTOR_LIFE_MS - YOUNG_MS
}

interface News {
  readonly descriptors: Descriptor[]
  readonly gone: Claim[]
}

function nothing(): News {
  return { descriptors: [], gone: [] }
}

/** Whose turn it is, or the next where the news is of that one: who has just come knows few of its part. */
function headOf(members: readonly Descriptor[], turn: number, { descriptors }: News): Descriptor | undefined {
  const due = members[turn % members.length]
  return descriptors.some(({ peer }) => peer === due?.peer) ? members[(turn + 1) % members.length] : due
}

/** Each of these but oneself, who is to tell nobody. */
function toEach(members: readonly Descriptor[], own: Descriptor, news: News): Told {
  return { hearers: members.map(({ peer }) => peer).filter((peer) => peer !== own.peer), ...news, within: NOBODY }
}

/** In a cell as small as that, whoever has news tells everyone. */
const DIRECT_COUNT = 24
/** News that is waited for at once. */
const EXPECTED_COUNT_MAX = 16
const YOUNG_MS = 60_000
