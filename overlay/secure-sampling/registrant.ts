import { keyOf, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import type { PeerId } from '../env/index.ts'
import type { Contact } from '../sampling/index.ts'
import { Lookups, type Lookup } from './lookups.ts'
import type { FairView } from './fair-view.ts'
import type { RoutingTable } from './routing-table.ts'
import type { GuestsMessage, SecureSamplingEnv } from './messages.ts'
import type { HomeCell, SecureSamplingOptions } from './options.ts'
import { registrationKey, type Terms } from './terms.ts'
import { VerifiedRegistration, signRegistration } from './registration.ts'

export interface RegistrantDependencies {
  readonly own: () => Descriptor
  readonly checker: DescriptorChecker
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  readonly home: HomeCell
  readonly known: RoutingTable
  readonly fairView: FairView
  readonly terms: Terms
  readonly bootstrapContacts: () => Iterable<Contact>
  /** Called when this node's registration hashes to its own home cell. */
  readonly onOwnRegistration: (registration: VerifiedRegistration, env: SecureSamplingEnv) => void
}

/** Delivers this node's registrations and looks up its own cell, over several iterative paths at once. */
export class Registrant {
  readonly #own: () => Descriptor
  readonly #checker: DescriptorChecker
  readonly #home: HomeCell
  readonly #routes: RoutingTable
  readonly #fairView: FairView
  readonly #terms: Terms
  readonly #bootstrapContacts: () => Iterable<Contact>
  readonly #onOwnRegistration: (registration: VerifiedRegistration, env: SecureSamplingEnv) => void
  readonly #options: SecureSamplingOptions
  readonly #lookups: Lookups
  /** The lookups for the current and the upcoming term. */
  readonly #lookupsByTerm = new Map<number, Lookup>()
  /** The latest signed registrations. A retry reuses the object, so that all members hold the same one. */
  #signed: readonly VerifiedRegistration[] = []

  constructor(dependencies: RegistrantDependencies, options: SecureSamplingOptions) {
    const { onAddress, home } = dependencies
    this.#own = dependencies.own
    this.#checker = dependencies.checker
    this.#home = home
    this.#routes = dependencies.known
    this.#fairView = dependencies.fairView
    this.#terms = dependencies.terms
    this.#bootstrapContacts = dependencies.bootstrapContacts
    this.#onOwnRegistration = dependencies.onOwnRegistration
    this.#options = options
    this.#lookups = new Lookups({ onAddress, depth: () => home.depth }, options)
  }

  /** Forgets earlier acceptances, so that the registrations are delivered again. */
  restart(): void {
    this.#lookupsByTerm.clear()
  }

  /** Registers for the current term and, if it starts soon, for the next. */
  run(wallMs: number, env: SecureSamplingEnv): void {
    const terms = this.#termsNear(wallMs)
    for (const term of this.#lookupsByTerm.keys()) if (term < terms[0]!) this.#lookupsByTerm.delete(term)
    for (const term of terms) this.#register(this.#lookupFor(term, env), env)
  }

  /** Returns the registrations that should have been delivered by now. */
  due(wallMs: number, env: SecureSamplingEnv): VerifiedRegistration[] {
    return this.#termsNear(wallMs).map((term) => this.#lookupFor(term, env).registration!)
  }

  /** Marks the due registrations as delivered. */
  settle(wallMs: number, env: SecureSamplingEnv): void {
    for (const term of this.#termsNear(wallMs)) this.#lookupFor(term, env).isOver = true
  }

  #termsNear(wallMs: number): readonly number[] {
    const key = keyOf(this.#own())
    const now = this.#terms.at(key, wallMs)
    const isNextNear = this.#terms.startMs(key, now + 1) - wallMs <= this.#options.leadMs
    return isNextNear ? [now, now + 1] : [now]
  }

  #lookupFor(term: number, env: SecureSamplingEnv): Lookup {
    let lookup = this.#lookupsByTerm.get(term)
    if (lookup === undefined) {
      const registration = this.#registrationFor(term, env)
      this.#lookupsByTerm.set(term, (lookup = Lookups.create(registrationKey(registration.key, term), registration)))
    }
    return lookup
  }

  #registrationFor(term: number, env: SecureSamplingEnv): VerifiedRegistration {
    const own = this.#own()
    let registration = this.#signed.find((signed) => signed.term === term && signed.descriptor === own)
    if (registration === undefined) {
      registration = VerifiedRegistration.own(signRegistration(own, term, env), this.#checker)
      this.#signed = this.#signed.slice(-1).concat(registration)
    }
    return registration
  }

  #register(lookup: Lookup, env: SecureSamplingEnv): void {
    if (lookup.isOver) return
    if (this.#home.encloses(lookup.key)) {
      this.#onOwnRegistration(lookup.registration!, env)
      return
    }
    const { welcomeCount, pathCountMax } = this.#options
    const wanted = welcomeCount - lookup.acceptedBy.size - lookup.openCount
    for (let count = 0; count < wanted && lookup.starts.size < pathCountMax; count++) {
      const start = this.#drawStart(lookup, env)
      if (start === undefined) return
      this.#lookups.begin(lookup, start, env)
    }
  }

  /** Looks up this node's own key. This helps a new node, or one that is unknowingly eclipsed by attackers. */
  lookUpSelf(env: SecureSamplingEnv, pathCount = SELF_LOOKUP_PATH_COUNT): void {
    const lookup = Lookups.create(keyOf(this.#own()))
    for (let count = 0; count < pathCount; count++) {
      const start = this.#drawStart(lookup, env)
      if (start === undefined) return
      this.#lookups.begin(lookup, start, env)
    }
  }

  /**
   * Picks the first hop of a path: one of the closest unbiased nodes. Without a fair view, it alternates between
   * bootstrap contacts and all known nodes.
   */
  #drawStart(lookup: Lookup, env: SecureSamplingEnv): Contact | undefined {
    const isOut = (peer: PeerId): boolean => peer === env.self || lookup.starts.has(peer)
    const nearest = (): Contact | undefined => this.#routes.nearest(lookup.key, isOut, env)
    if (this.#fairView.isFair(env) || lookup.starts.size % 2 === 1)
      return nearest() ?? this.#pickBootstrapContact(lookup, env)
    return this.#pickBootstrapContact(lookup, env) ?? nearest()
  }

  #pickBootstrapContact(lookup: Lookup, env: SecureSamplingEnv): Contact | undefined {
    const bootstrapContacts = [...this.#bootstrapContacts()].filter(
      ({ peer }) => peer !== env.self && !lookup.starts.has(peer),
    )
    return bootstrapContacts.length === 0 ? undefined : bootstrapContacts[env.rng.below(bootstrapContacts.length)]
  }

  onRefer(from: PeerId, message: GuestsMessage & { readonly type: 'refer' }, env: SecureSamplingEnv): void {
    const { round, descriptors } = message
    if (!this.#lookups.onRefer(from, round, descriptors, env)) return
    for (const offered of descriptors) {
      if (offered.peer === env.self) continue
      const checked = this.#checker.check(offered, env)
      if (checked.ok) env.emit({ type: 'met', descriptor: checked.descriptor, from })
      else env.emit({ type: 'refused', peer: from, reason: checked.fault })
    }
  }

  onWelcome(from: PeerId, round: number): void {
    this.#lookups.onWelcome(from, round)
  }

  expireLookups(nowMs: number): void {
    this.#lookups.expire(nowMs)
  }
}

/** The number of paths in a lookup of this node's own key. */
const SELF_LOOKUP_PATH_COUNT = 3
