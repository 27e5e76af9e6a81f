import { pick, shape, type Env, type PeerId, type Protocol, type ShapeOf, type Wire } from '../env/index.ts'
import { RateLimit } from '../sampling/index.ts'
import { charterShape, isCharterOf, POLICY_CHARS_MAX, type Charter } from './charter.ts'

const message = shape.union({
  /** The edition that the sender holds; 0 where it has none. */
  have: shape.record({ edition: shape.integer() }),
  charter: shape.record({ charter: charterShape }),
})
export type CharterMessage = ShapeOf<typeof message>

export const charterWire: Wire<CharterMessage> = {
  id: '/roost/charter/1',
  messageBytesMax: 3 * POLICY_CHARS_MAX + 256,
  parse: (value) => message(value, 'message'),
}

export type CharterEvent =
  | { readonly type: 'newer'; readonly charter: Charter }
  | { readonly type: 'refused'; readonly peer: PeerId; readonly reason: string }

export type CharterEnv = Env<CharterMessage, 'remind', CharterEvent>

export interface CharterGossipDependencies {
  /** The peer id form of the authority's key. */
  readonly authority: PeerId
  /** Those with whom this node speaks anyway. */
  readonly neighbours: () => readonly PeerId[]
}

/** Between two reminders of one neighbour. They are for what was lost on the way: shorter mends that sooner. */
export const REMIND_MS = 10_000

/**
 * Brings the newest charter to every node. Who has news, or a new neighbour, says which edition it holds; who hears of a newer one than its own says
 * so too, and is given it. That is the flooding of Usenet (IHAVE: RFC 3977, section 6.3.2), with anti-entropy for what is lost. A grid without a
 * charter says nothing.
 */
export class CharterGossip implements Protocol<CharterMessage, 'remind', CharterEvent> {
  readonly #dependencies: CharterGossipDependencies
  readonly #given = new RateLimit({ intervalMs: GIVE_MS, burstCount: GIVE_BURST_COUNT })
  #charter: Charter | undefined

  /** `kept` is that of an earlier life, and checked. */
  constructor(dependencies: CharterGossipDependencies, kept?: Charter) {
    this.#dependencies = dependencies
    this.#charter = kept
  }

  get edition(): number {
    return this.#charter?.edition ?? 0
  }

  start(env: CharterEnv): void {
    this.#tell(this.#dependencies.neighbours(), env)
    env.wakeAfter(env.rng.below(REMIND_MS), 'remind')
  }

  wake(_timer: 'remind', env: CharterEnv): void {
    env.wakeAfter(REMIND_MS, 'remind')
    const neighbour = pick(this.#dependencies.neighbours(), env.rng)
    if (neighbour !== undefined) this.greet(neighbour, env)
  }

  /** Somebody has become a neighbour. */
  greet(peer: PeerId, env: CharterEnv): void {
    this.#tell([peer], env)
  }

  /** A newer one, checked, or signed on this node. */
  spread(charter: Charter, env: CharterEnv): void {
    this.#charter = charter
    this.#tell(this.#dependencies.neighbours(), env)
  }

  receive(from: PeerId, said: CharterMessage, env: CharterEnv): void {
    if (said.type === 'charter') return this.#take(from, said.charter, env)
    if (said.edition > this.edition) env.send(from, { type: 'have', edition: this.edition })
    else if (said.edition === this.edition) return
    else if (this.#given.allows(from, env.nowMs)) env.send(from, { type: 'charter', charter: this.#charter! })
    else env.emit({ type: 'refused', peer: from, reason: 'rate' })
  }

  #take(from: PeerId, charter: Charter, env: CharterEnv): void {
    if (charter.edition <= this.edition) return
    if (!isCharterOf(this.#dependencies.authority, charter, env.crypto))
      return env.emit({ type: 'refused', peer: from, reason: 'forged' })
    this.spread(charter, env)
    env.emit({ type: 'newer', charter })
  }

  #tell(peers: readonly PeerId[], env: CharterEnv): void {
    if (this.#charter) for (const peer of peers) env.send(peer, { type: 'have', edition: this.edition })
  }
}

/** To ask for a charter costs a few bytes, to give it thousands: one peer gets so many at once, then one each so many milliseconds. */
const GIVE_BURST_COUNT = 8
const GIVE_MS = 1_000
