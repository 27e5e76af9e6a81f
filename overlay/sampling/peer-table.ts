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
  readonly #places = new Map<PeerId, number>()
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
    return this.#countMax - this.#places.size
  }

  /** Adds a verified descriptor and returns the number of its peer's newest one, or `NO_PEER` if the table is full. */
  numberOf(descriptor: Descriptor): number {
    const place = this.#places.get(descriptor.peer)
    if (place === undefined) return this.#add(descriptor)
    const newest = this.#newest[place]!
    if (!isDescriptor(newest) || isNewer(descriptor, newest)) {
      this.#before.set(this.#newestNumber(place), newest)
      this.#turns[place]! ^= 1
      this.#newest[place] = descriptor
      this.#before.delete(this.#newestNumber(place))
    }
    return this.#newestNumber(place)
  }

  /** Returns a number for a peer that may have no descriptor yet, or `NO_PEER` if the table is full. */
  meet(contact: Contact): number {
    const number = this.find(contact.peer)
    return number === NO_PEER ? this.#add({ peer: contact.peer, addresses: contact.addresses }) : number
  }

  /** Returns a peer's number, or `NO_PEER`. */
  find(peer: PeerId): number {
    const place = this.#places.get(peer)
    return place === undefined ? NO_PEER : this.#newestNumber(place)
  }

  /** Returns the descriptor for a number from `numberOf`. */
  at(number: number): Descriptor {
    return this.contactAt(number) as Descriptor
  }

  contactAt(number: number): Contact {
    const place = number >> 1
    const newest = this.#newest[place]!
    return this.#turns[place] === (number & 1) ? newest : (this.#before.get(number) ?? newest)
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
    const places = new Set<number>()
    for (const number of numbers) places.add(number >> 1)
    for (const [peer, place] of this.#places) {
      if (places.has(place)) continue
      this.#places.delete(peer)
      this.#before.delete(2 * place)
      this.#before.delete(2 * place + 1)
      this.#free.push(place)
    }
  }

  #add(contact: Contact): number {
    if (this.capacityLeft <= 0) return NO_PEER
    const place = this.#free.pop() ?? this.#newest.length
    this.#places.set(contact.peer, place)
    this.#newest[place] = contact
    this.#turns[place] = 0
    return 2 * place
  }

  #newestNumber(place: number): number {
    return 2 * place + this.#turns[place]!
  }
}

function isDescriptor(contact: Contact): contact is Descriptor {
  return 'sequence' in contact
}
