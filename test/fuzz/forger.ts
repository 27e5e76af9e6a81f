import { mintDescriptor, pick, type Descriptor, type PeerId, type Rng, type Runtime } from '../../overlay/index.ts'
import { signLayout, type Layout } from '../../overlay/layout/layout.ts'
import { randomBytes } from './mutate-bytes.ts'

/**
 * Generates well-formed but false messages. A forger remembers the messages it receives and can sign as itself or as
 * any of its Sybil identities. It alters a real message by inserting other peers' ids, replayed or forged descriptors,
 * and boundary values for numbers and list lengths.
 */

/** Maximum number of remembered descriptors, including outdated ones. The oldest is evicted first. */
const HEARD_COUNT_MAX = 400

export class Forger {
  /** The identities that the forger can sign as. The first is its own node. */
  readonly identities: readonly Runtime[]
  /** All peers that the forger knows of. */
  readonly peers = new Set<PeerId>()
  readonly #rng: Rng
  readonly #heard: Descriptor[] = []
  readonly #numbers: number[] = []

  constructor(identities: readonly Runtime[], rng: Rng) {
    this.identities = identities
    this.#rng = rng
  }

  /** Records the descriptors and numbers in a message for later replay. */
  observe(message: unknown): void {
    if (typeof message === 'number') this.#numbers[this.#rng.below(32)] = message
    if (typeof message !== 'object' || message === null || message instanceof Uint8Array) return
    if (isDescriptor(message)) {
      this.peers.add(message.peer)
      if (this.#heard.length >= HEARD_COUNT_MAX) this.#heard.shift()
      this.#heard.push(message)
    }
    for (const field of Object.values(message)) this.observe(field)
  }

  /** Derives a false message for `victim` from a real one. The result may happen to be valid. */
  forge(message: unknown, victim: PeerId): unknown {
    return this.#changed(message, victim, 1 / (1 + this.#rng.below(8)))
  }

  #changed(value: unknown, victim: PeerId, share: number): unknown {
    const rng = this.#rng
    const isHit = rng.real() < share
    if (typeof value === 'number') return isHit ? this.#number(value) : value
    if (typeof value === 'string') return isHit && isPeerId(value) ? this.#peer(victim) : value
    if (value instanceof Uint8Array) return isHit ? flipped(value, rng) : value
    if (Array.isArray(value)) {
      const items = value.map((item) => this.#changed(item, victim, share))
      return isHit ? resized(items, rng) : items
    }
    if (typeof value !== 'object' || value === null) return value
    if (isDescriptor(value)) return this.#descriptor(victim)
    if (isLayout(value)) return this.#layout(value)
    return Object.fromEntries(
      Object.entries(value).map(([name, field]) => [
        name,
        name === 'type' ? field : this.#changed(field, victim, share),
      ]),
    )
  }

  #descriptor(victim: PeerId): unknown {
    const rng = this.#rng
    const self = pick(this.identities, rng)!
    const heard = pick(this.#heard, rng) ?? mint(self, rng, {})
    return pick<() => unknown>(
      [
        // Authentic: the forger's own descriptor, a Sybil's, or a replayed one of any age.
        () => mint(self, rng, {}),
        () => heard,
        // Correctly signed but abusive: a reused or maximal sequence number, expired, future-dated, or very large.
        () => mint(self, rng, { sequence: 1_893_456_000_000 }),
        () => mint(self, rng, { sequence: Number.MAX_SAFE_INTEGER }),
        () => mint(at(self, -40 * 3_600_000), rng, {}),
        () => mint(at(self, 40 * 3_600_000), rng, {}),
        () =>
          mint(self, rng, {
            attributes: Object.fromEntries(Array.from({ length: 28 }, (_, key) => [`a${key}`, 'x'.repeat(200)])),
          }),
        // Other peers' descriptors with a tampered field, or another peer's id under the forger's signature.
        () => ({ ...heard, sequence: heard.sequence + 1 + rng.below(1_000) }),
        () => ({ ...heard, sequence: Number.MAX_SAFE_INTEGER }),
        () => ({ ...heard, name: 'mallory' }),
        () => ({ ...heard, addresses: ['/ip4/203.0.113.66/tcp/6'] }),
        () => ({ ...heard, attributes: { Cores: 4_096 } }),
        () => ({ ...heard, signature: flipped(heard.signature, rng) }),
        () => ({ ...heard, signature: new Uint8Array() }),
        () => ({ ...mint(self, rng, {}), peer: this.#peer(victim) }),
        // Descriptors that claim to be the receiver's.
        () => ({ ...mint(self, rng, {}), peer: victim, sequence: Number.MAX_SAFE_INTEGER }),
        () => ({ ...heard, peer: victim, sequence: Number.MAX_SAFE_INTEGER - 1 - rng.below(10) }),
      ],
      rng,
    )!()
  }

  /** Returns a correctly signed layout with absurd values, or a replayed or tampered one. */
  #layout(layout: Layout): Layout {
    const rng = this.#rng
    const self = pick(this.identities, rng)!
    const epoch = pick([1, layout.epoch, layout.epoch + 1, layout.epoch + 16, 2 ** 31, Number.MAX_SAFE_INTEGER], rng)!
    const borders = {
      cores: { values: [rng.below(8), 1_000], counts: [1, 1] },
      x: { values: [null, 'y'], counts: [9, 1] },
    }
    const groupings = pick([[], [['cores']], [['cores', 'x'], ['x']], [...layout.groupings]], rng)!
    const made = {
      epoch,
      sampleCount: rng.below(1_000),
      unsure: [],
      borders: { ...layout.borders, ...borders },
      groupings,
    }
    return pick(
      [() => signLayout(made, self), () => layout, () => ({ ...layout, epoch }), () => ({ ...layout, groupings })],
      rng,
    )!()
  }

  #peer(victim: PeerId): PeerId {
    const rng = this.#rng
    return pick(
      [
        victim,
        this.identities[0]!.self,
        pick(this.identities, rng)!.self,
        pick([...this.peers], rng) ?? victim,
        unknownPeer(rng),
      ],
      rng,
    )!
  }

  #number(value: number): number {
    const rng = this.#rng
    const near = value + rng.below(3) - 1
    return pick(
      [
        0,
        1,
        Math.max(0, near),
        63,
        64,
        65_535,
        2 ** 31,
        2 ** 32 - 1,
        Number.MAX_SAFE_INTEGER,
        pick(this.#numbers, rng) ?? 7,
      ],
      rng,
    )!
  }
}

function mint(
  self: Runtime,
  rng: Rng,
  fields: { readonly sequence?: number; readonly attributes?: Descriptor['attributes'] },
): Descriptor {
  return mintDescriptor(
    {
      name: 'liar',
      sequence: fields.sequence ?? Math.floor(self.wallMs) + rng.below(1_000_000),
      addresses: ['/ip4/203.0.113.7/tcp/7'],
      attributes: fields.attributes ?? { Cores: rng.below(100), Fuzz: 'liar' },
    },
    self,
  )
}

/** Returns a copy of a runtime whose wall clock is off by `offsetMs`. */
function at(self: Runtime, offsetMs: number): Runtime {
  return { self: self.self, nowMs: self.nowMs, wallMs: self.wallMs + offsetMs, rng: self.rng, crypto: self.crypto }
}

export function isDescriptor(value: object): value is Descriptor {
  return 'peer' in value && 'signature' in value && 'expiresMs' in value && 'attributes' in value
}

function isLayout(value: object): value is Layout {
  return 'groupings' in value && 'borders' in value && 'signature' in value
}

function isPeerId(text: string): boolean {
  return /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/.test(text)
}

function unknownPeer(rng: Rng): PeerId {
  return `12D3KooW${Array.from({ length: 44 }, () => String.fromCharCode(65 + rng.below(8))).join('')}`
}

function flipped(bytes: Uint8Array, rng: Rng): Uint8Array {
  if (bytes.length === 0 || rng.below(4) === 0) return randomBytes(rng.below(65), rng)
  const copy = Uint8Array.from(bytes)
  copy[rng.below(copy.length)]! ^= 1 << rng.below(8)
  return copy
}

function resized(items: readonly unknown[], rng: Rng): unknown[] {
  const length = pick([0, 1, 2, 3, 8, 12, 16, 64, 256, 512], rng)!
  return items.length === 0 ? [] : Array.from({ length }, (_, index) => items[index % items.length])
}
