import { keyOf, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import { sample, shuffle, type PeerId, type Rng } from '../env/index.ts'
import { prefixMatches } from '../placement/index.ts'
import type { FairView } from './fair-view.ts'
import type { GridClock } from './grid-clock.ts'
import type { GuestBook } from './guest-book.ts'
import type { GuestsEnv, HomeCell } from './guests.ts'
import type { Known } from './known.ts'
import { HASH_COUNT_MAX, VISIT_COUNT_MAX, WANT_COUNT_MAX, type GuestsMessage } from './messages.ts'
import type { GuestsOptions } from './options.ts'
import type { Counts } from './slice.ts'
import { guestKey, type Terms } from './terms.ts'
import { HeldVisit, type Visit } from './visit.ts'

type MessageOf<Type extends GuestsMessage['type']> = GuestsMessage & { readonly type: Type }

export interface HostingDependencies {
  readonly checker: DescriptorChecker
  readonly home: HomeCell
  readonly book: GuestBook
  readonly known: Known
  readonly fairView: FairView
  readonly terms: Terms
  readonly clock: GridClock
  /** Returns the current cycle number. */
  readonly cycle: () => number
}

/** Accepts the registrations addressed to this node's cell and gossips them to the other members. */
export class Hosting {
  readonly #checker: DescriptorChecker
  readonly #home: HomeCell
  readonly #book: GuestBook
  readonly #known: Known
  readonly #fairView: FairView
  readonly #terms: Terms
  readonly #clock: GridClock
  readonly #cycle: () => number
  readonly #options: GuestsOptions
  #fresh: HeldVisit[] = []
  /** The cell's depth when the table was last pruned. */
  #bookDepth = 0
  /** The current anti-entropy partner. */
  #partner: PeerId | undefined

  constructor(dependencies: HostingDependencies, options: GuestsOptions) {
    this.#checker = dependencies.checker
    this.#home = dependencies.home
    this.#book = dependencies.book
    this.#known = dependencies.known
    this.#fairView = dependencies.fairView
    this.#terms = dependencies.terms
    this.#clock = dependencies.clock
    this.#cycle = dependencies.cycle
    this.#options = options
  }

  /** Removes registrations that have expired or now belong to another cell. */
  seeOff(wallMs: number): void {
    const { depth } = this.#home
    this.#book.dropOver(wallMs)
    if (depth > this.#bookDepth) this.#book.keepOnly((key, term) => this.#home.encloses(guestKey(key, term)))
    this.#bookDepth = depth
  }

  /** Accepts this node's own registration, if it hashes to its home cell. */
  takeOwn(visit: HeldVisit, env: GuestsEnv): void {
    if (this.#book.put(visit) === 'new') this.#pass(visit, env)
  }

  onVisit(from: PeerId, { round, visit }: MessageOf<'visit'>, env: GuestsEnv): void {
    const key = keyOf(visit.descriptor)
    const place = guestKey(key, visit.term)
    if (visit.descriptor.peer !== from) return this.#refuse(from, 'not-own', env)
    if (!this.#home.isSettled || !this.#home.encloses(place)) return this.#known.refer(from, round, place, env)
    const wallMs = this.#clock.wallMs(env)
    if (!this.#isWelcome(key, visit.term, wallMs)) {
      // Clock skew and delays can explain a small difference, so drop the registration without a penalty.
      const termsAway = Math.abs(visit.term - this.#terms.at(key, wallMs))
      return termsAway > UNTIMELY_TERMS ? this.#refuse(from, 'untimely', env) : undefined
    }
    if (this.#take(visit, from, { isNews: true }, env)) env.send(from, { type: 'welcome', round })
  }

  takeAll(from: PeerId, message: MessageOf<'push' | 'give'>, env: GuestsEnv): void {
    const wallMs = this.#clock.wallMs(env)
    for (const visit of message.visits) {
      // The sender may disagree about the cell's bounds or the time. Skip such entries without verifying them.
      const key = keyOf(visit.descriptor)
      if (this.#isWelcome(key, visit.term, wallMs)) this.#take(visit, from, { isNews: message.type === 'push' }, env)
    }
  }

  /** Verifies and stores a registration. Returns whether the table now contains it. */
  #take(visit: Visit, from: PeerId, { isNews }: { readonly isNews: boolean }, env: GuestsEnv): boolean {
    if (this.#book.has(visit.descriptor.peer, keyOf(visit.descriptor), visit.term)) return true
    const checked = HeldVisit.check(visit, this.#checker, env)
    if (typeof checked === 'string') {
      this.#refuse(from, checked, env)
      return false
    }
    if (this.#book.put(checked) === 'full') {
      this.#refuse(from, 'full', env)
      return false
    }
    this.#fairView.noteArrival()
    if (isNews) this.#pass(checked, env)
    if (checked.descriptor.peer !== env.self) {
      this.#known.remember(checked.descriptor, this.#cycle())
      env.emit({ type: 'came', descriptor: checked.descriptor })
    }
    return true
  }

  #isWelcome(key: number, term: number, wallMs: number): boolean {
    const stage = this.#terms.stageOf(key, term, wallMs)
    return (stage === 'here' || stage === 'coming') && this.#home.encloses(guestKey(key, term))
  }

  // Gossip and anti-entropy

  #pass(visit: HeldVisit, env: GuestsEnv): void {
    if (this.#fresh.length >= this.#options.pushCountMax) return
    if (this.#fresh.length === 0) env.wakeAfter(this.#options.pushMs, PUSH)
    this.#fresh.push(visit)
  }

  sendFresh(env: GuestsEnv): void {
    const visits = this.#fresh
    this.#fresh = []
    for (let count = 0; count < this.#options.pushFanout; count++) {
      const member = drawOther(this.#home, env.self, env.rng)
      if (member !== undefined) sendPages('push', member.peer, visits, env)
    }
  }

  exchange(env: GuestsEnv): void {
    this.#partner = drawOther(this.#home, env.self, env.rng)?.peer
    if (this.#partner !== undefined) this.#sendSummary(this.#partner, env)
  }

  #sendSummary(to: PeerId, env: GuestsEnv): void {
    const { ownKey: key, depth } = this.#home
    const wallMs = Math.round(env.wallMs)
    env.send(to, { type: 'summary', key, depth, digests: this.#book.summary(() => true), wallMs })
  }

  /** Handles a summary. If the two nodes' cells differ in depth, they compare the smaller one. */
  onSummary(from: PeerId, message: MessageOf<'summary'>, env: GuestsEnv): void {
    const { key, depth, digests } = message
    if (depth < this.#home.depth) {
      if (prefixMatches(this.#home.ownKey, key, depth)) this.#sendSummary(from, env)
      return
    }
    if (!this.#home.encloses(key)) return
    const counts = isGuestIn(key, depth)
    const buckets: number[] = []
    const hashes: number[] = []
    for (const [bucket, held] of shuffle([...this.#book.differing(digests, counts)], env.rng)) {
      if (hashes.length + held.length > HASH_COUNT_MAX) break
      buckets.push(bucket)
      hashes.push(...held)
    }
    env.send(from, { type: 'holdings', key, depth, buckets, hashes, wallMs: Math.round(env.wallMs) })
  }

  onHoldings(from: PeerId, message: MessageOf<'holdings'>, env: GuestsEnv): void {
    const { key, depth, buckets, hashes, wallMs } = message
    if (from === this.#partner) this.#clock.note(from, wallMs, env)
    if (buckets.length === 0 || depth < this.#home.depth || !this.#home.encloses(key)) return
    const { ours, theirs } = this.#book.compare(buckets, hashes, isGuestIn(key, depth))
    this.#give(from, ours, env)
    if (theirs.length > 0) env.send(from, { type: 'want', hashes: sample(theirs, WANT_COUNT_MAX, env.rng) })
  }

  onWant(from: PeerId, { hashes }: MessageOf<'want'>, env: GuestsEnv): void {
    this.#give(from, this.#book.withHashes(hashes), env)
  }

  #give(to: PeerId, visits: readonly HeldVisit[], env: GuestsEnv): void {
    sendPages('give', to, sample(visits, WANT_COUNT_MAX, env.rng), env)
  }

  #refuse(peer: PeerId, reason: string, env: GuestsEnv): void {
    env.emit({ type: 'refused', peer, reason })
  }
}

/** Returns a filter for the registrations addressed to the cell with this key prefix. */
function isGuestIn(cellKey: number, depth: number): Counts {
  return (key, term) => prefixMatches(guestKey(key, term), cellKey, depth)
}

function sendPages(type: 'push' | 'give', to: PeerId, visits: readonly HeldVisit[], env: GuestsEnv): void {
  for (let start = 0; start < visits.length; start += VISIT_COUNT_MAX)
    env.send(to, { type, visits: visits.slice(start, start + VISIT_COUNT_MAX) })
}

function drawOther(home: HomeCell, self: PeerId, rng: Rng): Descriptor | undefined {
  if (home.memberCount < 2) return undefined
  for (let tries = 0; tries < DRAW_TRIES; tries++) {
    const member = home.pick(rng)
    if (member?.peer !== self) return member
  }
  return undefined
}

export const PUSH = { type: 'push' } as const
/** A registration more than this many terms away counts against its sender. */
const UNTIMELY_TERMS = 2
/** If each draw fails with probability 0.5, all of them fail once in 65,000 times. */
const DRAW_TRIES = 16
