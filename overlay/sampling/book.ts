import { isNewer, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Contact } from './contact.ts'
import { NOBODY } from './words.ts'

/**
 * Peers and their checked descriptors by number, so that views, reserves and what passes between the nodes of one process are rows of
 * whole numbers: to search, draw and exchange them touches no descriptor.
 *
 * A peer has a place, and two numbers that are twice that and one more. They are given in turn to what it says: to its newest word,
 * and to the one before. What is older than that stands for the newest, as the descriptor checker has it too.
 */
export class Book {
  readonly #countMax: number
  readonly #places = new Map<PeerId, number>()
  /** By place: the peer's newest word, or how it is reached where it has said nothing yet; and the last bit of that word's number. */
  readonly #newest: Contact[] = []
  readonly #turns: number[] = []
  /** By number: the word before the newest. */
  readonly #before = new Map<number, Contact>()
  readonly #free: number[] = []

  constructor(options: { readonly countMax: number }) {
    this.#countMax = options.countMax
  }

  /** How many more peers there is room for. */
  get room(): number {
    return this.#countMax - this.#places.size
  }

  /** The number of a checked descriptor; that of its peer's newest word where it is older. NOBODY where there is no room. */
  numberOf(descriptor: Descriptor): number {
    const place = this.#places.get(descriptor.peer)
    if (place === undefined) return this.#add(descriptor)
    const newest = this.#newest[place]!
    if (!isWord(newest) || isNewer(descriptor, newest)) {
      this.#before.set(this.#newestNumber(place), newest)
      this.#turns[place]! ^= 1
      this.#newest[place] = descriptor
      this.#before.delete(this.#newestNumber(place))
    }
    return this.#newestNumber(place)
  }

  /** A number for a peer of whom there may be no descriptor yet. NOBODY where there is no room. */
  meet(contact: Contact): number {
    const number = this.find(contact.peer)
    return number === NOBODY ? this.#add({ peer: contact.peer, addresses: contact.addresses }) : number
  }

  /** A number of a peer, or NOBODY. */
  find(peer: PeerId): number {
    const place = this.#places.get(peer)
    return place === undefined ? NOBODY : this.#newestNumber(place)
  }

  /** What a number of `numberOf` stands for. */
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

  /** The later of two words of the same peer. */
  later(one: number, other: number): number {
    return isNewer(this.at(other), this.at(one)) ? other : one
  }

  /** Forgets all whose numbers are not among these. Their places go to others. */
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
    if (this.room <= 0) return NOBODY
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

function isWord(contact: Contact): contact is Descriptor {
  return 'sequence' in contact
}
