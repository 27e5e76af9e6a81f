import { keyOf, type Columns, type Descriptor } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import { commonPrefix, prefixMatches } from '../layout/index.ts'
import { Contacts, slotOf } from '../selection/index.ts'
import type { FairView } from './fair-view.ts'
import type { HomeCell } from './options.ts'
import type { RegistrationTable } from './registration-table.ts'
import { REFERRED_COUNT_MAX, type SecureSamplingEnv } from './messages.ts'
import { Nearest } from './picks.ts'

/**
 * Finds nodes close to a key among the current registrants, the cell's members and past registrants. The last are
 * bucketed by distance, which provides a route to every cell. Attackers cannot place themselves in any of these sets.
 */
export class RoutingTable {
  readonly #home: HomeCell
  readonly #table: RegistrationTable
  readonly #fairView: FairView
  readonly #past: Contacts

  constructor(home: HomeCell, table: RegistrationTable, fairView: FairView, columns?: Columns) {
    this.#home = home
    this.#table = table
    this.#fairView = fairView
    this.#past = new Contacts(columns)
  }

  /** Records a registrant that arrived in this cycle. */
  remember(descriptor: Descriptor, cycle: number): void {
    const key = keyOf(descriptor)
    const level = commonPrefix(key, this.#home.ownKey)
    if (level < this.#home.depth) this.#past.put(level, slotOf(key, level), descriptor, cycle)
  }

  forget(peer: PeerId, key: number): void {
    this.#past.remove(commonPrefix(key, this.#home.ownKey), peer)
  }

  /** Returns the node closest to a key, breaking ties randomly. */
  nearest(key: number, isOut: (peer: PeerId) => boolean, env: SecureSamplingEnv): Descriptor | undefined {
    const nearest = new Nearest({ key, depth: this.#home.depth, count: 1 }, env.rng)
    this.#offerAll(nearest, key, isOut, env)
    return nearest.descriptors[0]
  }

  /**
   * Sends a peer the nodes closest to a key, or random members if it is in this cell. Sends several, since one may be
   * an attacker. A member gets few about its own cell: it is not eclipsed, because the cell's anti-entropy reaches it.
   * So does anyone in a grid of one cell, who can copy it from this node, and a registration, whose path follows only one.
   */
  refer(to: PeerId, round: number, key: number, env: SecureSamplingEnv, isRegistration = false): void {
    const isOut = (peer: PeerId): boolean => peer === to
    const isHome = this.#home.encloses(key)
    const needsFew = this.#fairView.wasFair && (isRegistration || this.#home.depth === 0 || this.#home.has(to))
    const count = needsFew ? FEW_REFERRED_COUNT : REFERRED_COUNT_MAX
    const nearest = new Nearest({ key, depth: this.#home.depth, count }, env.rng)
    if (isHome) this.#offerMembers(nearest, isOut, env)
    else this.#offerAll(nearest, key, isOut, env)
    env.send(to, { type: 'refer', round, descriptors: nearest.descriptors })
  }

  #offerAll(nearest: Nearest, key: number, isOut: (peer: PeerId) => boolean, env: SecureSamplingEnv): void {
    if (!this.#home.encloses(key)) offerEach(nearest, this.#home.sectionOf?.(key) ?? [], isOut)
    if (nearest.isFull) return
    if (this.#fairView.isFair(env)) {
      if (this.#home.encloses(key) && env.rng.below(2) === 0) this.#offerMembers(nearest, isOut, env)
      if (this.#drawInCell(nearest, key, isOut, env)) return
    }
    this.#table.forEach((registration) => nearest.offer(registration.key, registration.descriptor, isOut))
    // Contacts at other levels are no closer than the cell's members.
    offerEach(nearest, this.#past.level(commonPrefix(key, this.#home.ownKey)), isOut)
    this.#offerMembers(nearest, isOut, env)
    // Attackers can influence selection's contacts, so use them only while the view is not fair.
    if (!this.#fairView.isFair(env)) offerEach(nearest, this.#home.contacts(), isOut)
  }

  /** Draws registrants from the key's cell, which avoids a scan if there are few cells. Returns whether it found enough. */
  #drawInCell(nearest: Nearest, key: number, isOut: (peer: PeerId) => boolean, { rng }: SecureSamplingEnv): boolean {
    const { depth } = this.#home
    const { count } = this.#table
    for (let draws = Math.floor(count * DRAW_SHARE); draws > 0 && !nearest.isFull; draws--) {
      const registration = this.#table.at(rng.below(count))!
      if (prefixMatches(registration.key, key, depth)) nearest.offer(registration.key, registration.descriptor, isOut)
    }
    return nearest.isFull
  }

  /** Offers random members under this node's key, since all of them are equally close to any target. */
  #offerMembers(nearest: Nearest, isOut: (peer: PeerId) => boolean, { rng }: SecureSamplingEnv): void {
    const { ownKey, memberCount } = this.#home
    if (!nearest.wants(ownKey)) return
    if (memberCount <= 4 * MEMBER_DRAW_COUNT)
      for (const member of this.#home.members()) nearest.offer(ownKey, member, isOut)
    else for (let draws = 0; draws < MEMBER_DRAW_COUNT; draws++) nearest.offer(ownKey, this.#home.pick(rng)!, isOut)
  }
}

/** The size of a referral for a registration, or for a member that looks up its own cell. */
const FEW_REFERRED_COUNT = 2
/** The share of the registration table that is drawn at random before all of it is scanned. */
const DRAW_SHARE = 1 / 6
/** The number of draws from a large cell: enough to fill a referral despite duplicates. */
const MEMBER_DRAW_COUNT = 12

function offerEach(nearest: Nearest, descriptors: Iterable<Descriptor>, isOut: (peer: PeerId) => boolean): void {
  for (const descriptor of descriptors) nearest.offer(keyOf(descriptor), descriptor, isOut)
}
