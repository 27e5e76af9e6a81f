import { peerKey, type Columns, type Descriptor, type DescriptorChecker } from '../descriptor/index.ts'
import type { Interning, PeerId, Protocol, Runtime } from '../env/index.ts'
import { RateLimit, type Contact } from '../sampling/index.ts'
import { LivenessChecks, type LivenessHints } from './liveness-checks.ts'
import { FairView } from './fair-view.ts'
import { GridClock } from './grid-clock.ts'
import { RegistrationTable } from './registration-table.ts'
import { Registrar } from './registrar.ts'
import { RoutingTable } from './routing-table.ts'
import type { GuestsMessage, SecureSamplingEnv, SecureSamplingEvent, SecureSamplingTimer } from './messages.ts'
import { SECURE_SAMPLING_DEFAULTS, type HomeCell, type SecureSamplingOptions } from './options.ts'
import { SeedReports } from './seed-reports.ts'
import type { Slice } from './slice.ts'
import { Terms } from './terms.ts'
import type { VerifiedRegistration } from './registration.ts'
import { Registrant } from './registrant.ts'

/**
 * Peer sampling that attackers cannot bias. In each term, every node (a *registrant*) sends a signed registration to a
 * cell determined by a hash of its id and the term, and that cell's members gossip it. Each cell thus knows about as
 * many registrants as it has members, drawn uniformly from the grid. Attackers cannot register in more cells than other
 * nodes do. They cannot keep honest nodes out either, because the honest majority (assumed to be 90%) forwards
 * registrations. They can only refuse to help.
 *
 * `FairView` samples the registrants, or the members in a one-cell grid. Until then the host supplies the contacts.
 *
 * Replacing a trusted random draw with a verifiable hash comes from BASALT (Auvolat, Bromberg, Frey and Taiani 2023)
 * and Brahms. Registering at the hashed location and reconciling there is roost's addition.
 */
export class SecureSampling implements Protocol<GuestsMessage, SecureSamplingTimer, SecureSamplingEvent> {
  readonly #home: HomeCell
  readonly #options: SecureSamplingOptions
  readonly #table: RegistrationTable
  readonly #clock = new GridClock()
  readonly #checks: LivenessChecks
  readonly #fairView: FairView
  readonly #routes: RoutingTable
  readonly #registrant: Registrant
  readonly #registrar: Registrar
  readonly #rateLimit = new RateLimit(RATE)
  readonly #seeds: SeedReports
  #cycleCount = 0

  constructor(dependencies: SecureSamplingDependencies, partOfOptions?: Partial<SecureSamplingOptions>) {
    const { checker, home } = dependencies
    const options =
      partOfOptions === undefined ? SECURE_SAMPLING_DEFAULTS : { ...SECURE_SAMPLING_DEFAULTS, ...partOfOptions }
    const clock = this.#clock
    const terms = new Terms(options)
    const table = new RegistrationTable(terms, { countMax: options.registrationCountMax, slices: dependencies.slices })
    const checks = new LivenessChecks(options, dependencies.hints)
    const onFair = (): void => this.#registrant.restart()
    const fairView = new FairView({ home, table, terms, clock, checks, onFair }, options)
    const known = new RoutingTable(home, table, fairView, dependencies.columns)
    const cycle = (): number => this.#cycleCount
    const onOwnRegistration = (registration: VerifiedRegistration, env: SecureSamplingEnv): void =>
      this.#registrar.takeOwn(registration, env)
    this.#home = home
    this.#options = options
    this.#table = table
    this.#checks = checks
    this.#fairView = fairView
    this.#routes = known
    this.#seeds = new SeedReports({ ...dependencies, known })
    this.#registrant = new Registrant({ ...dependencies, known, fairView, terms, onOwnRegistration }, options)
    this.#registrar = new Registrar({ checker, home, table, known, fairView, terms, clock, cycle }, options)
  }

  /**
   * Returns about `viewSize` random nodes believed to be alive, or undefined if no sample is available yet. The size
   * varies with the number of registrants, so that every node appears in equally many views.
   */
  view(runtime: Runtime): readonly Descriptor[] | undefined {
    const view = this.#fairView.descriptors(runtime)
    return view.length === 0 ? undefined : view
  }

  /** Returns the registrants. They are as fair a sample as the view and far more, but some have died. */
  registrants(): Descriptor[] {
    const descriptors: Descriptor[] = []
    this.#table.forEach(({ descriptor }) => descriptors.push(descriptor))
    return descriptors
  }

  /** Returns a random node from the pool behind the view, or undefined if attackers could bias that pool. */
  draw(runtime: Runtime): Descriptor | undefined {
    return this.#fairView.draw(runtime)
  }

  /**
   * Returns whether the view is fair (attackers cannot bias it), and the number of registrations, including those for
   * the next term.
   */
  state(runtime: Runtime): SecureSamplingState {
    return { isFair: this.#fairView.isFair(runtime), registrationCount: this.#table.count }
  }

  /** Whether the view is fair and few of its nodes are failing. */
  get isHealthy(): boolean {
    return !this.#checks.isAlarmed && this.#fairView.wasFair
  }

  /** Returns the registrations that this node should have delivered by now. */
  registrationsDue(env: SecureSamplingEnv): readonly VerifiedRegistration[] {
    return this.#registrant.due(this.#clock.wallMs(env), env)
  }

  /** Starts in a converged state, with these registrations known and its own already delivered. */
  settle(registrations: RegistrationTable, env: SecureSamplingEnv): void {
    this.#table.become(registrations)
    this.#seeds.settle()
    this.#fairView.noteChange()
    // Becoming fair restarts the registrations, so trigger that before marking them as delivered.
    this.#fairView.isFair(env)
    this.#registrant.settle(this.#clock.wallMs(env), env)
  }

  /** Excludes a dead peer from the view, even if it is registered. */
  forget(peer: PeerId, env: SecureSamplingEnv): void {
    this.#fairView.noteGone(peer)
    if (this.#home.depth > 0) this.#checks.noteGone(peer, env.nowMs)
  }

  start(env: SecureSamplingEnv): void {
    this.#fairView.start(env.rng)
    env.wakeAfter(env.rng.below(FIRST_CYCLE_MS), CYCLE)
  }

  wake(timer: SecureSamplingTimer, env: SecureSamplingEnv): void {
    if (timer.type === 'cycle') this.#runCycle(env)
    else if (timer.type === 'push') this.#registrar.sendFresh(env)
    else {
      const silent = this.#checks.onUnanswered(timer.round, env)
      if (silent === undefined) return
      this.#fairView.noteChange()
      this.#routes.forget(silent, peerKey(silent))
      env.emit({ type: 'silent', peer: silent })
    }
  }

  receive(from: PeerId, message: GuestsMessage, env: SecureSamplingEnv): void {
    if (!this.#rateLimit.allows(from, env.nowMs)) return this.#refuse(from, 'rate', env)
    switch (message.type) {
      case 'visit':
        return this.#registrar.onRegistration(from, message, env)
      case 'welcome':
        return this.#registrant.onWelcome(from, message.round)
      case 'ask':
        return this.#routes.refer(from, message.round, message.key, env)
      case 'refer':
        return this.#registrant.onRefer(from, message, env)
      case 'push':
      case 'give':
        return this.#registrar.takeAll(from, message, env)
      case 'summary':
        return this.#registrar.onSummary(from, message, env)
      case 'holdings':
        return this.#registrar.onHoldings(from, message, env)
      case 'want':
        return this.#registrar.onWant(from, message, env)
      case 'seed':
        return this.#seeds.route(message.contact, env)
      case 'check':
        return env.send(from, { type: 'alive', round: message.round })
      case 'alive': {
        const descriptor = this.#checks.onAlive(from, message.round)
        if (descriptor !== undefined) env.emit({ type: 'alive', descriptor })
      }
    }
  }

  #runCycle(env: SecureSamplingEnv): void {
    env.wakeAfter(this.#options.cycleMs, CYCLE)
    this.#cycleCount++
    this.#fairView.noteChange()
    const wallMs = this.#clock.wallMs(env)
    this.#registrar.prune(wallMs)
    this.#table.shareAgain()
    this.#checks.expireExclusions(env.nowMs)
    const isFair = this.#fairView.isFair(env)
    this.#registrant.expireLookups(env.nowMs)
    const isSelfLookupDue = this.#isSelfLookupDue(isFair)
    if (this.#home.isWholeGrid?.(env.nowMs)) {
      // Anti-entropy reveals other cells too, and each path may cost a new connection.
      if (isFair ? this.#cycleCount % this.#termCycleCount === 0 : isSelfLookupDue) this.#registrant.lookUpSelf(env, 1)
      return
    }
    // A node eclipsed by attackers sees too few members or too few registrants.
    const mayBeEclipsed = this.#home.depth > 0 && (this.#home.isSmall || !isFair)
    if (isSelfLookupDue || mayBeEclipsed) this.#registrant.lookUpSelf(env)
    if (this.#home.isSmall && !isFair)
      for (let look = 0; look < EXTRA_LOOKUP_COUNT; look++) this.#registrant.lookUpSelf(env)
    if (isSelfLookupDue && !isFair) this.#registrant.restart()
    if (this.#home.depth === 0 || !this.#home.isSettled) return
    this.#registrant.run(wallMs, env)
    if (isFair) this.#seeds.run(env)
    this.#checks.run(this.#fairView.descriptors(env), env)
    if (!isFair || this.#cycleCount % this.#options.exchangeCycleCount === 0) this.#registrar.exchange(env)
  }

  /**
   * Returns whether to look up this node's own key: often after start-up or while the view may be biased, else once per
   * term.
   */
  #isSelfLookupDue(isFair: boolean): boolean {
    const cycle = this.#cycleCount
    const isPower = (cycle & (cycle - 1)) === 0
    return isPower || cycle % (isFair ? this.#termCycleCount : SELF_LOOKUP_CYCLES) === 0
  }

  get #termCycleCount(): number {
    return Math.ceil(this.#options.termMs / this.#options.cycleMs)
  }

  #refuse(peer: PeerId, reason: string, env: SecureSamplingEnv): void {
    env.emit({ type: 'refused', peer, reason })
  }
}

const CYCLE = { type: 'cycle' } as const
/** The per-peer rate limit. A large exchange takes about 12 messages. */
const RATE = { intervalMs: 100, burstCount: 32 }
/**
 * The longest delay before the first cycle. It is short, so that a new node looks up its cell before it trusts
 * unsolicited contacts.
 */
const FIRST_CYCLE_MS = 1_000
/** The interval, in cycles, at which a node whose view may be biased registers again and looks up its own key. */
const SELF_LOOKUP_CYCLES = 4
/**
 * Extra lookups per cycle while possibly eclipsed. A path ends at its first attacker, and with 20% attackers most do.
 */
const EXTRA_LOOKUP_COUNT = 3

export interface SecureSamplingDependencies {
  readonly own: () => Descriptor
  readonly checker: DescriptorChecker
  /** Makes addresses known to the driver, before anything is sent to that peer. */
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  readonly home: HomeCell
  /** Returns the seeds and past peers, for use while no other nodes are known. */
  readonly bootstrapContacts: () => Iterable<Contact>
  readonly hints?: LivenessHints | undefined
  /** A pool for sharing registrations with other nodes in this process. */
  readonly slices?: Interning<Slice> | undefined
  readonly columns?: Columns | undefined
}

export interface SecureSamplingState {
  readonly isFair: boolean
  readonly registrationCount: number
}
