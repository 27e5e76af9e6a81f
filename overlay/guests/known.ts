import { keyOf, type Columns, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { commonPrefix } from '../placement/index.ts'
import { Contacts, slotOf } from '../selection/index.ts'
import type { FairView } from './fair-view.ts'
import type { GuestBook } from './guest-book.ts'
import type { GuestsEnv, HomeCell } from './guests.ts'
import { REFERRED_COUNT_MAX } from './messages.ts'
import { Nearest } from './picks.ts'

/**
 * Whom a node can name as being near to a key: its guests, the members of its cell, and guests of before, by how near they are to its
 * own key, which is the way to any cell. Nobody could choose to be any of these.
 */
export class Known {
  readonly #home: HomeCell
  readonly #book: GuestBook
  readonly #fairView: FairView
  readonly #past: Contacts

  constructor(home: HomeCell, book: GuestBook, fairView: FairView, columns?: Columns) {
    this.#home = home
    this.#book = book
    this.#fairView = fairView
    this.#past = new Contacts(columns)
  }

  /** A guest that came in this cycle. */
  remember(descriptor: Descriptor, cycle: number): void {
    const key = keyOf(descriptor)
    const level = commonPrefix(key, this.#home.ownKey)
    if (level < this.#home.depth) this.#past.put(level, slotOf(key, level), descriptor, cycle)
  }

  forget(peer: PeerId, key: number): void {
    this.#past.remove(commonPrefix(key, this.#home.ownKey), peer)
  }

  /** The one nearest to a key, each of several as likely. */
  nearest(key: number, isOut: (peer: PeerId) => boolean, env: GuestsEnv): Descriptor | undefined {
    const nearest = new Nearest({ key, depth: this.#home.depth, count: 1 }, env.rng)
    this.#offerAll(nearest, key, isOut, env)
    return nearest.descriptors[0]
  }

  /** Tells a peer who is nearest to a key: of the home cell any, where it lies there. Always several, for one may be a liar. */
  refer(to: PeerId, round: number, key: number, env: GuestsEnv): void {
    const isOut = (peer: PeerId): boolean => peer === to
    const nearest = new Nearest({ key, depth: this.#home.depth, count: REFERRED_COUNT_MAX }, env.rng)
    if (this.#home.encloses(key)) this.#offerMembers(nearest, isOut)
    else this.#offerAll(nearest, key, isOut, env)
    env.send(to, { type: 'refer', round, descriptors: nearest.descriptors })
  }

  #offerAll(nearest: Nearest, key: number, isOut: (peer: PeerId) => boolean, env: GuestsEnv): void {
    this.#book.forEach((visit) => nearest.offer(visit.key, visit.descriptor, isOut))
    // Those of other levels are no nearer than members.
    offerEach(nearest, this.#past.level(commonPrefix(key, this.#home.ownKey)), isOut)
    this.#offerMembers(nearest, isOut)
    // What selection knows of other cells is whoever said so last: it is all there is in the beginning, and not used later.
    if (!this.#fairView.isFair(env)) offerEach(nearest, this.#home.contacts(), isOut)
  }

  /** To a key elsewhere all members are as near as this node, and to one in the cell as each other. */
  #offerMembers(nearest: Nearest, isOut: (peer: PeerId) => boolean): void {
    const { ownKey } = this.#home
    if (!nearest.wants(ownKey)) return
    for (const member of this.#home.members()) nearest.offer(ownKey, member, isOut)
  }
}

function offerEach(nearest: Nearest, descriptors: Iterable<Descriptor>, isOut: (peer: PeerId) => boolean): void {
  for (const descriptor of descriptors) nearest.offer(keyOf(descriptor), descriptor, isOut)
}
