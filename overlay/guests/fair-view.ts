import { keyOf, type Descriptor } from '../descriptor/index.ts'
import type { PeerId, Rng, Runtime } from '../env/index.ts'
import type { Checks } from './checks.ts'
import type { GridClock } from './grid-clock.ts'
import type { GuestBook } from './guest-book.ts'
import type { HomeCell } from './guests.ts'
import type { GuestsOptions } from './options.ts'
import { Lowest } from './picks.ts'
import { mixed, type Terms } from './terms.ts'

export interface FairViewDependencies {
  readonly home: HomeCell
  readonly book: GuestBook
  readonly terms: Terms
  readonly clock: GridClock
  readonly checks: Checks
  /** There is a fair choice from now on, where there was none. */
  readonly onFair: () => void
}

/**
 * The view: of the guests whose term it is those whose hash with a secret of this node is lowest (rendezvous hashing: Thaler and Ravishankar
 * 1998). So nobody foresees who is in it, and one who comes or goes changes one entry. In a grid that is one cell it is made of
 * the members in the same way. It is chosen when somebody asks for it and something has changed.
 */
export class FairView {
  readonly #dependencies: FairViewDependencies
  readonly #viewSize: number
  #secret = 0
  #descriptors: readonly Descriptor[] = []
  #lastFair: readonly Descriptor[] = []
  #isFair = false
  /** Whether it has to be looked again if there is a fair choice, and whether the view is of what there was at that look. */
  #isStale = true
  #isChosen = false

  constructor(dependencies: FairViewDependencies, { viewSize }: GuestsOptions) {
    this.#dependencies = dependencies
    this.#viewSize = viewSize
  }

  start(rng: Rng): void {
    this.#secret = rng.next() | 0
  }

  /** Something has changed of what it is chosen from. */
  noteChange(): void {
    this.#isStale = true
  }

  /** There is one more to choose from. That can wait for the next change, but where it may be the one that was lacking. */
  noteArrival(): void {
    if (!this.#isFair) this.#isStale = true
  }

  /** Empty until there was something to choose from. */
  descriptors(runtime: Runtime): readonly Descriptor[] {
    this.#look(runtime)
    if (!this.#isChosen) this.#choose(runtime)
    return this.#descriptors
  }

  /** Whether it is a fair choice at this moment. */
  isFair(runtime: Runtime): boolean {
    this.#look(runtime)
    return this.#isFair
  }

  /** One of all that it is chosen from; undefined where there is no fair choice. */
  draw(runtime: Runtime): Descriptor | undefined {
    if (!this.isFair(runtime)) return undefined
    const { home, book, clock } = this.#dependencies
    const { rng, self } = runtime
    const { start, end } = book.here(clock.wallMs(runtime))
    const pick = (): Descriptor | undefined =>
      home.depth === 0 ? home.pick(rng) : start < end ? book.at(start + rng.below(end - start))!.descriptor : undefined
    for (let tries = 0; tries < DRAW_TRIES; tries++) {
      const descriptor = pick()
      if (descriptor?.peer !== self) return descriptor
    }
    return undefined
  }

  #look(runtime: Runtime): void {
    if (!this.#isStale) return
    this.#isStale = false
    this.#isChosen = false
    const { home, onFair } = this.#dependencies
    const isFair = home.depth === 0 ? this.#knowsAll(runtime) : this.#guestsPerMember(runtime) !== undefined
    if (isFair && !this.#isFair) onFair()
    this.#isFair = isFair
  }

  #choose(runtime: Runtime): void {
    const { home, clock } = this.#dependencies
    const { self } = runtime
    const wallMs = clock.wallMs(runtime)
    this.#isChosen = true
    if (!this.#isFair) {
      this.#descriptors = this.#pickForNow(runtime, wallMs)
      return
    }
    const isOneCell = home.depth === 0
    const guestsPerMember = isOneCell ? 1 : (this.#guestsPerMember(runtime) ?? GUESTS_PER_MEMBER_MIN)
    const lowest = new Lowest(isOneCell ? this.#viewSize : this.#countFor(guestsPerMember))
    if (isOneCell) this.#offerMembers(lowest, self, wallMs)
    else this.#offerGuests(lowest, self, wallMs)
    this.#descriptors = this.#lastFair = lowest.descriptors
  }

  /** Of a grid that is one cell. */
  #knowsAll({ nowMs }: Runtime): boolean {
    const { home } = this.#dependencies
    return home.isReady(nowMs) && home.memberCount >= 2
  }

  /**
   * How many there are whose term it is. There are as many as members: where there are less than half of that, honest ones have not arrived, and
   * it is undefined.
   */
  #guestsPerMember(runtime: Runtime): number | undefined {
    const { home, book, clock } = this.#dependencies
    if (!home.isSettled) return undefined
    const { start, end } = book.here(clock.wallMs(runtime))
    const guestsPerMember = (end - start) / home.memberCount
    return guestsPerMember < GUESTS_PER_MEMBER_MIN ? undefined : guestsPerMember
  }

  /** While there is no fair choice, those who were one and live still are. A node without them knows its cell, if nothing else. */
  #pickForNow({ self, nowMs }: Runtime, wallMs: number): readonly Descriptor[] {
    const { home, checks } = this.#dependencies
    const left = this.#lastFair.filter(({ peer }) => !checks.isSilent(peer))
    if (2 * left.length >= this.#viewSize || !home.isReady(nowMs)) return left
    const lowest = new Lowest(this.#viewSize)
    this.#offerMembers(lowest, self, wallMs)
    this.#offerGuests(lowest, self, wallMs)
    return [...new Set(lowest.descriptors)]
  }

  #offerGuests(lowest: Lowest, self: PeerId, wallMs: number): void {
    const { book, checks } = this.#dependencies
    book.forEach(({ key, term, descriptor }) => {
      const rank = this.#rank(key, term)
      if (lowest.wants(rank) && descriptor.peer !== self && !checks.isSilent(descriptor.peer))
        lowest.add(rank, descriptor)
    }, book.here(wallMs))
  }

  #offerMembers(lowest: Lowest, self: PeerId, wallMs: number): void {
    const { home, terms } = this.#dependencies
    for (const descriptor of home.members()) {
      const key = keyOf(descriptor)
      const rank = this.#rank(key, terms.at(key, wallMs))
      if (lowest.wants(rank) && descriptor.peer !== self) lowest.add(rank, descriptor)
    }
  }

  /** As many more or fewer than `viewSize` as there are more guests than members or fewer: so that each guest stands in as many views. */
  #countFor(guestsPerMember: number): number {
    const dither = (this.#secret >>> 0) / 2 ** 32
    return Math.max(1, Math.floor(this.#viewSize * Math.min(guestsPerMember, VIEW_FACTOR_MAX) + dither))
  }

  /** Another in each term: views change though members stay. */
  #rank(key: number, term: number): number {
    return mixed(mixed(key, this.#secret), term)
  }
}

/** By chance alone this is hardly ever less in a cell of a hundred, and where attackers alone come it is their share of the grid. */
const GUESTS_PER_MEMBER_MIN = 0.5
/** A cell with more guests than this for each member has nobody's view grow any further. */
const VIEW_FACTOR_MAX = 1.5
/** Of one that misses in one of two tries this many miss in one of 65,000. */
const DRAW_TRIES = 16
