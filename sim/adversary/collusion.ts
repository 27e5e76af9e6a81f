import { keyOf, type Descriptor } from '../../overlay/descriptor/index.ts'
import { pick, sample, type PeerId, type Rng } from '../../overlay/env/index.ts'
import type { SamplingOptions } from '../../overlay/sampling/index.ts'

/**
 * The attacks on peer sampling. In each, attackers advertise only each other, as often as the protocol allows.
 * - `answer`: they only reply to shuffles.
 * - `push`: they also start `PUSH_COUNT` shuffles per cycle with honest nodes.
 * - `eclipse`: like `push`, but all shuffles target a few honest nodes.
 * - `swallow`: they push but never reply to a shuffle, so the entries sent to them are lost.
 * - `replay`: they push, and also pass off old descriptors of honest nodes as fresh.
 */
export const SAMPLING_ATTACKS = ['answer', 'push', 'eclipse', 'swallow', 'replay'] as const
export type AttackName = (typeof SAMPLING_ATTACKS)[number]

/** The attackers' shared knowledge. They know every node, honest or not, as soon as it starts. */
export class Collusion {
  readonly attack: AttackName
  readonly sampling: SamplingOptions
  readonly #attackers: Descriptor[] = []
  readonly #attackerOf = new Map<PeerId, Descriptor>()
  readonly #victims: Descriptor[] = []

  constructor(options: { readonly attack: AttackName; readonly sampling: SamplingOptions }) {
    this.attack = options.attack
    this.sampling = options.sampling
  }

  learnAttacker(descriptor: Descriptor): void {
    this.#attackers.push(descriptor)
    this.#attackerOf.set(descriptor.peer, descriptor)
  }

  learnVictim(descriptor: Descriptor): void {
    this.#victims.push(descriptor)
  }

  attackerNamed(peer: PeerId): Descriptor | undefined {
    return this.#attackerOf.get(peer)
  }

  drawAttackers(count: number, rng: Rng): Descriptor[] {
    const drawn = new Set<Descriptor>()
    const countMax = Math.min(count, this.#attackers.length)
    while (drawn.size < countMax) drawn.add(pick(this.#attackers, rng)!)
    return [...drawn]
  }

  /** Samples attackers whose keys share a long prefix with `key`. */
  attackersNear(key: number, count: number, rng: Rng): Descriptor[] {
    return near(this.#attackers, key, count, rng)
  }

  victimsNear(key: number, count: number, rng: Rng): Descriptor[] {
    return near(this.#victims, key, count, rng)
  }

  /** Picks the next honest node to contact. */
  drawVictim(rng: Rng): Descriptor | undefined {
    return this.attack === 'eclipse'
      ? this.#victims[rng.below(Math.min(ECLIPSED_COUNT, Math.max(1, this.#victims.length)))]
      : pick(this.#victims, rng)
  }

  /** Picks the entries for a shuffle: attackers, plus one honest node in a replay attack. */
  drawEntries(count: number, rng: Rng): Descriptor[] {
    const entries = new Set(this.drawAttackers(count, rng))
    if (this.attack === 'replay' && entries.size > 1) {
      const [first] = entries
      const victim = pick(this.#victims, rng)
      if (first !== undefined && victim !== undefined) {
        entries.delete(first)
        entries.add(victim)
      }
    }
    return [...entries]
  }
}

/** Samples from the descriptors under the longest prefix of `key` that still matches `NEAR_COUNT` of them. */
function near(descriptors: readonly Descriptor[], key: number, count: number, rng: Rng): Descriptor[] {
  let nearest = descriptors
  for (let bits = 1; ; bits++) {
    const nearer = nearest.filter((descriptor) => Math.clz32(keyOf(descriptor) ^ key) >= bits)
    if (nearer.length < NEAR_COUNT) break
    nearest = nearer
  }
  return sample(nearest, count, rng)
}

/** The smallest pool of nearby nodes to sample from: about the number of attackers in a cell. */
const NEAR_COUNT = 40
/** The number of honest nodes that an eclipse attack targets. */
const ECLIPSED_COUNT = 50
