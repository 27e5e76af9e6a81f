import { isNewer, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Contact } from './contact.ts'
import { NO_PEER } from './words.ts'

/**
 * Numbers peers and their verified descriptors, so that views and in-process messages are plain integer arrays.
 *
 * A peer at index `i` has the numbers `2 * i` and `2 * i + 1`. They alternate between its newest descriptor and the
 * previous one. Anything older resolves to the newest, as in `DescriptorChecker`.
 */
export class PeerTable {
  readonly #countMax: number
  readonly #batchIndexes = new Map<PeerId, number>()
  /** Each peer's newest descriptor, or just its addresses. `#turns` holds the low bit of its number. */
  readonly #newest: Contact[] = []
  readonly #turns: number[] = []
  /** Each peer's previous descriptor, by number. */
  readonly #before = new Map<number, Contact>()
  readonly #free: number[] = []

  constructor(options: { readonly countMax: number }) {
    this.#countMax = options.countMax
  }

  /** The number of peers that can still be added. */
  get capacityLeft(): number {
    return this.#countMax - this.#batchIndexes.size
  }

  /** Adds a verified descriptor and returns the number of its peer's newest one, or `NO_PEER` if the table is full. */
  numberOf(descriptor: Descriptor): number {
    const batchIndex = this.#batchIndexes.get(descriptor.peer)
    if (batchIndex === undefined) return this.#add(descriptor)
    const newest = this.#newest[batchIndex]!
    if (!isDescriptor(newest) || isNewer(descriptor, newest)) {
      this.#before.set(this.#newestNumber(batchIndex), newest)
      this.#turns[batchIndex]! ^= 1
      this.#newest[batchIndex] = descriptor
      this.#before.delete(this.#newestNumber(batchIndex))
    }
    return this.#newestNumber(batchIndex)
  }

  /** Returns a number for a peer that may have no descriptor yet, or `NO_PEER` if the table is full. */
  meet(contact: Contact): number {
    const number = this.find(contact.peer)
    return number === NO_PEER ? this.#add({ peer: contact.peer, addresses: contact.addresses }) : number
  }

  /** Returns a peer's number, or `NO_PEER`. */
  find(peer: PeerId): number {
    const batchIndex = this.#batchIndexes.get(peer)
    return batchIndex === undefined ? NO_PEER : this.#newestNumber(batchIndex)
  }

  /** Returns the descriptor for a number from `numberOf`. */
  at(number: number): Descriptor {
    return this.contactAt(number) as Descriptor
  }

  contactAt(number: number): Contact {
    const batchIndex = number >> 1
    const newest = this.#newest[batchIndex]!
    return this.#turns[batchIndex] === (number & 1) ? newest : (this.#before.get(number) ?? newest)
  }

  peerAt(number: number): PeerId {
    return this.#newest[number >> 1]!.peer
  }

  /** Returns the number of the newer of two descriptors of one peer. */
  later(one: number, other: number): number {
    return isNewer(this.at(other), this.at(one)) ? other : one
  }

  /** Removes all other peers and frees their indexes. */
  keepOnly(numbers: Iterable<number>): void {
    const batchIndexes = new Set<number>()
    for (const number of numbers) batchIndexes.add(number >> 1)
    for (const [peer, batchIndex] of this.#batchIndexes) {
      if (batchIndexes.has(batchIndex)) continue
      this.#batchIndexes.delete(peer)
      this.#before.delete(2 * batchIndex)
      this.#before.delete(2 * batchIndex + 1)
      this.#free.push(batchIndex)
    }
  }

  #add(contact: Contact): number {
    if (this.capacityLeft <= 0) return NO_PEER
    const batchIndex = this.#free.pop() ?? this.#newest.length
    this.#batchIndexes.set(contact.peer, batchIndex)
    this.#newest[batchIndex] = contact
    this.#turns[batchIndex] = 0
    return 2 * batchIndex
  }

  #newestNumber(batchIndex: number): number {
    return 2 * batchIndex + this.#turns[batchIndex]!
  }
}

function isDescriptor(contact: Contact): contact is Descriptor {
  return 'sequence' in contact
}
