import type { Runtime } from '../env/index.ts'
import {
  ADDRESS_CHARS_MAX,
  ADDRESS_COUNT_MAX,
  DESCRIPTOR_CLOCK_TOLERANCE_MS,
  DESCRIPTOR_TTL_MS,
  DESCRIPTOR_NAME_CHARS_MAX,
  mintDescriptor,
  type Descriptor,
  type DescriptorFields,
} from './descriptor.ts'

/**
 * The age at which this node renews its descriptor. At half the lifetime, every descriptor that is sent stays valid for
 * at least the other half.
 */
const RENEW_MS = DESCRIPTOR_TTL_MS / 2

/**
 * Maintains this node's descriptor. Signs a new one with a higher sequence number when a field changes, when half the
 * lifetime has passed, or to refute a claim.
 */
export class DescriptorOwner {
  readonly #runtime: Runtime
  readonly #onMinted: (descriptor: Descriptor) => void
  #current: Descriptor
  #mintedAtMs: number

  /** `startSequence` must exceed all numbers used before. `onMinted` is called for every descriptor but the first. */
  constructor(
    dependencies: { readonly runtime: Runtime; readonly onMinted: (descriptor: Descriptor) => void },
    options: Omit<DescriptorFields, 'sequence'> & { readonly startSequence: number },
  ) {
    this.#runtime = dependencies.runtime
    this.#onMinted = dependencies.onMinted
    this.#current = mintDescriptor({ ...fitting(options), sequence: options.startSequence }, this.#runtime)
    this.#mintedAtMs = this.#runtime.nowMs
  }

  /** Returns the current descriptor, renewing it if due. */
  current(): Descriptor {
    // Peers judge it by the wall clock, which jumps when it is corrected or a paused VM resumes.
    const wallAgeMs = this.#runtime.wallMs - (this.#current.expiresMs - DESCRIPTOR_TTL_MS)
    const ageMs = Math.max(this.#runtime.nowMs - this.#mintedAtMs, wallAgeMs)
    if (ageMs >= RENEW_MS || wallAgeMs < -DESCRIPTOR_CLOCK_TOLERANCE_MS / 2) this.renewAbove(this.#current.sequence)
    return this.#current
  }

  /** Signs a new descriptor with changed fields. */
  update(fields: Partial<Omit<DescriptorFields, 'sequence'>>): Descriptor {
    return this.#mint({ ...fitting({ ...this.#current, ...fields }), sequence: this.#current.sequence + 1 })
  }

  /** Signs a new descriptor whose sequence number exceeds both `sequence` and the current one. */
  renewAbove(sequence: number): Descriptor {
    return this.#mint({ ...this.#current, sequence: Math.max(sequence, this.#current.sequence) + 1 })
  }

  #mint(fields: DescriptorFields): Descriptor {
    this.#current = mintDescriptor(fields, this.#runtime)
    this.#mintedAtMs = this.#runtime.nowMs
    this.#onMinted(this.#current)
    return this.#current
  }
}

/** Truncates the name and the address list to their limits. Oversized attributes are an error instead. */
function fitting({
  name,
  addresses,
  attributes,
}: Omit<DescriptorFields, 'sequence'>): Omit<DescriptorFields, 'sequence'> {
  return {
    name: name.slice(0, DESCRIPTOR_NAME_CHARS_MAX),
    addresses: addresses.filter((address) => address.length <= ADDRESS_CHARS_MAX).slice(0, ADDRESS_COUNT_MAX),
    attributes,
  }
}
