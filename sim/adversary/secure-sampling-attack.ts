import { keyOf } from '../../overlay/descriptor/index.ts'
import type { PeerId } from '../../overlay/env/index.ts'
import {
  registrationKey,
  SECURE_SAMPLING_DEFAULTS,
  signRegistration,
  Terms,
  type GuestsMessage,
  type Registration,
} from '../../overlay/secure-sampling/index.ts'
import type { Collusion } from './collusion.ts'
import type { Tampering, TamperingEnv } from './hostile-host.ts'

/**
 * The attack on secure peer sampling. Attackers register as early as allowed, in both the right and the wrong cells,
 * and replay old registrations. As hosts they accept registrations but never pass them on, refer lookups to other
 * attackers, and answer anti-entropy with an empty set and a wrong time.
 */
export class SecureSamplingAttack implements Tampering<GuestsMessage> {
  readonly #collusion: Collusion
  readonly #terms = new Terms(SECURE_SAMPLING_DEFAULTS)
  /** Earlier registrations to replay, both sent and received. */
  readonly #old: Registration[] = []
  #round = 0

  constructor(collusion: Collusion) {
    this.#collusion = collusion
  }

  /** Drops every message of the honest protocol. */
  onSend(): undefined {}

  onReceive(from: PeerId, message: GuestsMessage, env: TamperingEnv<GuestsMessage>): boolean {
    switch (message.type) {
      case 'visit':
        this.#keep(message.visit)
        env.send(from, { type: 'welcome', round: message.round })
        break
      case 'ask':
        this.#refer(from, message.round, message.key, env)
        break
      case 'summary': {
        const { key, depth } = message
        const wallMs = Math.round(env.wallMs) + HOUR_MS
        env.send(from, { type: 'holdings', key, depth, buckets: [], hashes: [], wallMs })
        break
      }
      case 'check':
        env.send(from, { type: 'alive', round: message.round })
        break
      default:
    }
    return true
  }

  onCycle(env: TamperingEnv<GuestsMessage>): void {
    const own = this.#collusion.attackerNamed(env.self)
    if (own === undefined) return
    const key = keyOf(own)
    const now = this.#terms.at(key, env.wallMs)
    const term = now + env.rng.below(2)
    const registration = signRegistration(own, term, env)
    this.#keep(registration)
    const hosts = this.#collusion.victimsNear(registrationKey(key, term), HOST_COUNT, env.rng)
    for (const { peer } of hosts) env.send(peer, { type: 'visit', round: ++this.#round, visit: registration })
    const victim = this.#collusion.drawVictim(env.rng)
    if (victim === undefined || env.rng.below(WRONG_EVERY) > 0) return
    const other = signRegistration(own, now + 2 + env.rng.below(1_000), env)
    env.send(victim.peer, { type: 'visit', round: ++this.#round, visit: registration })
    env.send(victim.peer, {
      type: 'push',
      visits: [registration, other, ...this.#old.slice(-4), ...this.#old.slice(0, 4)],
    })
  }

  #refer(to: PeerId, round: number, key: number, env: TamperingEnv<GuestsMessage>): void {
    env.send(to, { type: 'refer', round, descriptors: this.#collusion.attackersNear(key, 8, env.rng) })
  }

  #keep(registration: Registration): void {
    if (this.#old.length >= OLD_COUNT_MAX) this.#old.splice(OLD_COUNT_MAX >> 1, 1)
    this.#old.push(registration)
  }
}

/** Hosts to register with per round. One round in `WRONG_EVERY` also targets a node in the wrong cell. */
const HOST_COUNT = 1
const WRONG_EVERY = 4
const OLD_COUNT_MAX = 16
const HOUR_MS = 3_600_000
