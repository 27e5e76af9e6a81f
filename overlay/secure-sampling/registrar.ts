import { keyOf, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import { sample, shuffle, type PeerId, type Rng } from '../env/index.ts'
import { prefixMatches } from '../layout/index.ts'
import type { FairView } from './fair-view.ts'
import type { GridClock } from './grid-clock.ts'
import type { RegistrationTable } from './registration-table.ts'
import type { RoutingTable } from './routing-table.ts'
import {
  HASH_COUNT_MAX,
  REGISTRATION_COUNT_MAX,
  WANT_COUNT_MAX,
  type GuestsMessage,
  type SecureSamplingEnv,
} from './messages.ts'
import type { HomeCell, SecureSamplingOptions } from './options.ts'
import type { RegistrationFilter } from './slice.ts'
import { registrationKey, type Terms } from './terms.ts'
import { VerifiedRegistration, type Registration } from './registration.ts'

type MessageOf<Type extends GuestsMessage['type']> = GuestsMessage & { readonly type: Type }

export interface RegistrarDependencies {
  readonly checker: DescriptorChecker
  readonly home: HomeCell
  readonly table: RegistrationTable
  readonly known: RoutingTable
  readonly fairView: FairView
  readonly terms: Terms
  readonly clock: GridClock
  /** Returns the current cycle number. */
  readonly cycle: () => number
}

/** How a registration arrived: from its node, by a first or last push, or by anti-entropy. */
type Arrival = 'direct' | 'pushed' | 'pushed-last' | 'repaired'

/**
 * Accepts the registrations addressed to this node's cell and spreads them to the other members. Two hops of pushes reach
 * about 25% of the cell, and anti-entropy the rest. Further pushes would mostly reach members that have the registration,
 * whereas anti-entropy compares hashes first.
 */
export class Registrar {
  readonly #checker: DescriptorChecker
  readonly #home: HomeCell
  readonly #table: RegistrationTable
  readonly #routes: RoutingTable
  readonly #fairView: FairView
  readonly #terms: Terms
  readonly #clock: GridClock
  readonly #cycle: () => number
  readonly #options: SecureSamplingOptions
  /** The registrations to push, each with whether its next hop is the last. */
  #fresh: { readonly registration: VerifiedRegistration; readonly isLast: boolean }[] = []
  /** The cell's depth when the table was last pruned. */
  #prunedDepth = 0
  /** The current anti-entropy partner. */
  #partner: PeerId | undefined

  constructor(dependencies: RegistrarDependencies, options: SecureSamplingOptions) {
    this.#checker = dependencies.checker
    this.#home = dependencies.home
    this.#table = dependencies.table
    this.#routes = dependencies.known
    this.#fairView = dependencies.fairView
    this.#terms = dependencies.terms
    this.#clock = dependencies.clock
    this.#cycle = dependencies.cycle
    this.#options = options
  }

  /** Removes registrations that have expired or now belong to another cell. */
  prune(wallMs: number): void {
    const { depth } = this.#home
    this.#table.dropExpired(wallMs)
    if (depth > this.#prunedDepth) this.#table.keepOnly((key, term) => this.#home.encloses(registrationKey(key, term)))
    this.#prunedDepth = depth
  }

  /** Accepts this node's own registration, if it hashes to its home cell. */
  takeOwn(registration: VerifiedRegistration, env: SecureSamplingEnv): void {
    if (this.#table.put(registration) === 'new') this.#queuePush(registration, false, env)
  }

  onRegistration(from: PeerId, { round, visit: registration }: MessageOf<'visit'>, env: SecureSamplingEnv): void {
    const key = keyOf(registration.descriptor)
    const place = registrationKey(key, registration.term)
    if (registration.descriptor.peer !== from) return this.#refuse(from, 'not-own', env)
    if (!this.#home.isSettled || !this.#home.encloses(place)) return this.#routes.refer(from, round, place, env, true)
    const wallMs = this.#clock.wallMs(env)
    if (!this.#isAcceptable(key, registration.term, wallMs)) {
      // Clock skew and delays can explain a small difference, so drop the registration without a penalty.
      const termsAway = Math.abs(registration.term - this.#terms.at(key, wallMs))
      return termsAway > UNTIMELY_TERMS ? this.#refuse(from, 'untimely', env) : undefined
    }
    if (this.#take(registration, from, 'direct', env)) env.send(from, { type: 'welcome', round })
  }

  takeAll(from: PeerId, message: MessageOf<'push' | 'give'>, env: SecureSamplingEnv): void {
    const wallMs = this.#clock.wallMs(env)
    const arrival = message.type === 'give' ? 'repaired' : message.isLast ? 'pushed-last' : 'pushed'
    for (const registration of message.visits) {
      // The sender may disagree about the cell's bounds or the time. Skip such entries without verifying them.
      const key = keyOf(registration.descriptor)
      if (this.#isAcceptable(key, registration.term, wallMs)) this.#take(registration, from, arrival, env)
    }
  }

  /** Verifies and stores a registration. Returns whether the table now contains it. */
  #take(registration: Registration, from: PeerId, arrival: Arrival, env: SecureSamplingEnv): boolean {
    if (this.#table.has(registration.descriptor.peer, keyOf(registration.descriptor), registration.term)) return true
    const checked = VerifiedRegistration.check(registration, this.#checker, env)
    if (typeof checked === 'string') {
      this.#refuse(from, checked, env)
      return false
    }
    if (this.#table.put(checked) === 'full') {
      this.#refuse(from, 'full', env)
      return false
    }
    this.#fairView.noteArrival()
    if (arrival === 'direct' || arrival === 'pushed') this.#queuePush(checked, arrival === 'pushed', env)
    if (checked.descriptor.peer !== env.self) {
      this.#routes.remember(checked.descriptor, this.#cycle())
      env.emit({ type: 'came', descriptor: checked.descriptor, isFresh: arrival !== 'repaired' })
    }
    return true
  }

  #isAcceptable(key: number, term: number, wallMs: number): boolean {
    const stage = this.#terms.stageOf(key, term, wallMs)
    return (stage === 'here' || stage === 'coming') && this.#home.encloses(registrationKey(key, term))
  }

  // Gossip and anti-entropy

  #queuePush(registration: VerifiedRegistration, isLast: boolean, env: SecureSamplingEnv): void {
    if (this.#fresh.length >= this.#options.pushCountMax) return
    if (this.#fresh.length === 0) env.wakeAfter(this.#options.pushMs, PUSH)
    this.#fresh.push({ registration, isLast })
  }

  sendFresh(env: SecureSamplingEnv): void {
    const fresh = this.#fresh
    this.#fresh = []
    const { pushFanout, pushShare, welcomeCount } = this.#options
    const fanout = Math.max(pushFanout, Math.round(Math.sqrt((pushShare * this.#home.memberCount) / welcomeCount)))
    for (const isLast of [false, true]) {
      const registrations = fresh.filter((one) => one.isLast === isLast).map(({ registration }) => registration)
      for (let count = 0; count < fanout && registrations.length > 0; count++) {
        const member = drawOther(this.#home, env.self, env.rng)
        if (member !== undefined)
          sendPages({ type: 'push', ...(isLast && { isLast }) }, member.peer, registrations, env)
      }
    }
  }

  exchange(env: SecureSamplingEnv): void {
    this.#partner = drawOther(this.#home, env.self, env.rng)?.peer
    if (this.#partner !== undefined) this.#sendSummary(this.#partner, env)
  }

  #sendSummary(to: PeerId, env: SecureSamplingEnv): void {
    const { ownKey: key, depth } = this.#home
    const wallMs = Math.round(env.wallMs)
    env.send(to, { type: 'summary', key, depth, digests: this.#table.summary(), wallMs })
  }

  /** Handles a summary. If the two nodes' cells differ in depth, they compare the smaller one. */
  onSummary(from: PeerId, message: MessageOf<'summary'>, env: SecureSamplingEnv): void {
    const { key, depth, digests } = message
    if (depth < this.#home.depth) {
      if (prefixMatches(this.#home.ownKey, key, depth)) this.#sendSummary(from, env)
      return
    }
    if (!this.#home.encloses(key)) return
    const filter = this.#filterFor(key, depth)
    const buckets: number[] = []
    const hashes: number[] = []
    for (const [bucket, held] of shuffle([...this.#table.differing(digests, filter)], env.rng)) {
      if (hashes.length + held.length > HASH_COUNT_MAX) break
      buckets.push(bucket)
      hashes.push(...held)
    }
    env.send(from, { type: 'holdings', key, depth, buckets, hashes, wallMs: Math.round(env.wallMs) })
  }

  onHoldings(from: PeerId, message: MessageOf<'holdings'>, env: SecureSamplingEnv): void {
    const { key, depth, buckets, hashes, wallMs } = message
    if (from === this.#partner) this.#clock.note(from, wallMs, env)
    if (buckets.length === 0 || depth < this.#home.depth || !this.#home.encloses(key)) return
    const { ours, theirs } = this.#table.compare(buckets, hashes, this.#filterFor(key, depth))
    this.#give(from, ours, env)
    if (theirs.length > 0) env.send(from, { type: 'want', hashes: limited(theirs, env.rng) })
  }

  onWant(from: PeerId, { hashes }: MessageOf<'want'>, env: SecureSamplingEnv): void {
    this.#give(from, this.#table.withHashes(hashes), env)
  }

  /** Returns a filter for the registrations addressed to part of this cell, or undefined if all of them are. */
  #filterFor(cellKey: number, depth: number): RegistrationFilter | undefined {
    if (depth === this.#prunedDepth && depth === this.#home.depth) return undefined
    return (key, term) => prefixMatches(registrationKey(key, term), cellKey, depth)
  }

  #give(to: PeerId, registrations: readonly VerifiedRegistration[], env: SecureSamplingEnv): void {
    sendPages({ type: 'give' }, to, limited(registrations, env.rng), env)
  }

  #refuse(peer: PeerId, reason: string, env: SecureSamplingEnv): void {
    env.emit({ type: 'refused', peer, reason })
  }
}

/** Limits a list to the size of one exchange, choosing randomly if it is too long. */
function limited<Item>(items: readonly Item[], rng: Rng): readonly Item[] {
  return items.length > WANT_COUNT_MAX ? sample(items, WANT_COUNT_MAX, rng) : items
}

function sendPages(
  header: { readonly type: 'push' | 'give'; readonly isLast?: boolean },
  to: PeerId,
  registrations: readonly VerifiedRegistration[],
  env: SecureSamplingEnv,
): void {
  for (let start = 0; start < registrations.length; start += REGISTRATION_COUNT_MAX)
    env.send(to, { ...header, visits: registrations.slice(start, start + REGISTRATION_COUNT_MAX) })
}

function drawOther(home: HomeCell, self: PeerId, rng: Rng): Descriptor | undefined {
  if (home.memberCount < 2) return undefined
  for (let tries = 0; tries < DRAW_TRIES; tries++) {
    const member = home.pick(rng)
    if (member?.peer !== self) return member
  }
  return undefined
}

const PUSH = { type: 'push' } as const
/** A registration more than this many terms away counts against its sender. */
const UNTIMELY_TERMS = 2
/**
 * The maximum number of draws when picking a random cell member. If each draw fails with probability 0.5, all of them
 * fail once in 65,000 times.
 */
const DRAW_TRIES = 16
