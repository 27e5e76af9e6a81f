import { keyOf, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Contact } from '../sampling/index.ts'
import { Errands, type Errand } from './errands.ts'
import type { FairView } from './fair-view.ts'
import type { GuestsEnv, HomeCell } from './guests.ts'
import type { Known } from './known.ts'
import type { GuestsMessage } from './messages.ts'
import type { GuestsOptions } from './options.ts'
import { guestKey, type Terms } from './terms.ts'
import { HeldVisit, signVisit } from './visit.ts'

export interface VisitingDependencies {
  readonly own: () => Descriptor
  readonly checker: DescriptorChecker
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  readonly home: HomeCell
  readonly known: Known
  readonly fairView: FairView
  readonly terms: Terms
  readonly strangers: () => Iterable<Contact>
  /** Called when this node's registration hashes to its own home cell. */
  readonly onOwnGuest: (visit: HeldVisit, env: GuestsEnv) => void
}

/** Delivers this node's registrations and looks up its own cell, over several iterative paths at once. */
export class Visiting {
  readonly #own: () => Descriptor
  readonly #checker: DescriptorChecker
  readonly #home: HomeCell
  readonly #known: Known
  readonly #fairView: FairView
  readonly #terms: Terms
  readonly #strangers: () => Iterable<Contact>
  readonly #onOwnGuest: (visit: HeldVisit, env: GuestsEnv) => void
  readonly #options: GuestsOptions
  readonly #errands: Errands
  /** The lookups for the current and the upcoming term. */
  readonly #visits = new Map<number, Errand>()
  /** The latest signed registrations. A retry reuses the object, so that all members hold the same one. */
  #signed: readonly HeldVisit[] = []

  constructor(dependencies: VisitingDependencies, options: GuestsOptions) {
    const { onAddress, home } = dependencies
    this.#own = dependencies.own
    this.#checker = dependencies.checker
    this.#home = home
    this.#known = dependencies.known
    this.#fairView = dependencies.fairView
    this.#terms = dependencies.terms
    this.#strangers = dependencies.strangers
    this.#onOwnGuest = dependencies.onOwnGuest
    this.#options = options
    this.#errands = new Errands({ onAddress, depth: () => home.depth }, options)
  }

  /** Forgets earlier acceptances, so that the registrations are delivered again. */
  beginAnew(): void {
    this.#visits.clear()
  }

  /** Registers for the current term and, if it starts soon, for the next. */
  run(wallMs: number, env: GuestsEnv): void {
    const terms = this.#termsNear(wallMs)
    for (const term of this.#visits.keys()) if (term < terms[0]!) this.#visits.delete(term)
    for (const term of terms) this.#payVisit(this.#visitErrand(term, env), env)
  }

  /** Returns the registrations that should have been delivered by now. */
  due(wallMs: number, env: GuestsEnv): HeldVisit[] {
    return this.#termsNear(wallMs).map((term) => this.#visitErrand(term, env).visit!)
  }

  /** Marks the due registrations as delivered. */
  settle(wallMs: number, env: GuestsEnv): void {
    for (const term of this.#termsNear(wallMs)) this.#visitErrand(term, env).isOver = true
  }

  #termsNear(wallMs: number): readonly number[] {
    const key = keyOf(this.#own())
    const now = this.#terms.at(key, wallMs)
    const isNextNear = this.#terms.startMs(key, now + 1) - wallMs <= this.#options.leadMs
    return isNextNear ? [now, now + 1] : [now]
  }

  #visitErrand(term: number, env: GuestsEnv): Errand {
    let errand = this.#visits.get(term)
    if (errand === undefined) {
      const visit = this.#visitFor(term, env)
      this.#visits.set(term, (errand = Errands.create(guestKey(visit.key, term), visit)))
    }
    return errand
  }

  #visitFor(term: number, env: GuestsEnv): HeldVisit {
    const own = this.#own()
    let visit = this.#signed.find((signed) => signed.term === term && signed.descriptor === own)
    if (visit === undefined) {
      visit = HeldVisit.own(signVisit(own, term, env), this.#checker)
      this.#signed = this.#signed.slice(-1).concat(visit)
    }
    return visit
  }

  #payVisit(errand: Errand, env: GuestsEnv): void {
    if (errand.isOver) return
    if (this.#home.encloses(errand.key)) {
      this.#onOwnGuest(errand.visit!, env)
      return
    }
    const { welcomeCount, pathCountMax } = this.#options
    const wanted = welcomeCount - errand.welcomedBy.size - errand.openCount
    for (let count = 0; count < wanted && errand.starts.size < pathCountMax; count++) {
      const start = this.#drawStart(errand, env)
      if (start === undefined) return
      this.#errands.begin(errand, start, env)
    }
  }

  /** Looks up this node's own key. This helps a new node, or one that is unknowingly eclipsed by attackers. */
  lookAround(env: GuestsEnv): void {
    const errand = Errands.create(keyOf(this.#own()))
    for (let count = 0; count < LOOK_PATH_COUNT; count++) {
      const start = this.#drawStart(errand, env)
      if (start === undefined) return
      this.#errands.begin(errand, start, env)
    }
  }

  /**
   * Picks the first hop of a path: one of the closest unbiased nodes. Without a fair view, it alternates between
   * bootstrap contacts and all known nodes.
   */
  #drawStart(errand: Errand, env: GuestsEnv): Contact | undefined {
    const isOut = (peer: PeerId): boolean => peer === env.self || errand.starts.has(peer)
    const nearest = (): Contact | undefined => this.#known.nearest(errand.key, isOut, env)
    if (this.#fairView.isFair(env) || errand.starts.size % 2 === 1) return nearest() ?? this.#anyStranger(errand, env)
    return this.#anyStranger(errand, env) ?? nearest()
  }

  #anyStranger(errand: Errand, env: GuestsEnv): Contact | undefined {
    const strangers = [...this.#strangers()].filter(({ peer }) => peer !== env.self && !errand.starts.has(peer))
    return strangers.length === 0 ? undefined : strangers[env.rng.below(strangers.length)]
  }

  onRefer(from: PeerId, message: GuestsMessage & { readonly type: 'refer' }, env: GuestsEnv): void {
    const { round, descriptors } = message
    if (!this.#errands.onRefer(from, round, descriptors, env)) return
    for (const offered of descriptors) {
      if (offered.peer === env.self) continue
      const checked = this.#checker.check(offered, env)
      if (checked.ok) env.emit({ type: 'met', descriptor: checked.descriptor, from })
      else env.emit({ type: 'refused', peer: from, reason: checked.fault })
    }
  }

  onWelcome(from: PeerId, round: number): void {
    this.#errands.onWelcome(from, round)
  }

  onUnanswered(round: number): void {
    this.#errands.onUnanswered(round)
  }
}

/** The number of paths in a lookup of this node's own key. */
const LOOK_PATH_COUNT = 3
