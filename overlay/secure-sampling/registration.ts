import {
  keyOf,
  readDescriptor,
  type Descriptor,
  type DescriptorChecker,
  type DescriptorFault,
} from '../descriptor/index.ts'
import { shape, type Runtime } from '../env/index.ts'
import { registrationHash } from './terms.ts'

/** A node's signed registration for one term. The target cell follows from its id. */
export interface Registration {
  readonly descriptor: Descriptor
  readonly term: number
  /** Covers the node's id and the term, under the context `visit`, so a dead node cannot be registered by replay. */
  readonly signature: Uint8Array
}

export const readRegistration: shape.Shape<Registration> = shape.record({
  descriptor: readDescriptor,
  term: shape.integer(),
  signature: shape.bytes(64),
})

/** A verified registration, shared by all tables and messages that contain it. */
export class VerifiedRegistration implements Registration {
  readonly descriptor: Descriptor
  readonly term: number
  readonly signature: Uint8Array
  readonly #key: number
  /** The checker that verified this registration. */
  readonly #checkedBy: DescriptorChecker

  private constructor(registration: Registration, descriptor: Descriptor, checkedBy: DescriptorChecker) {
    this.descriptor = descriptor
    this.term = registration.term
    this.signature = registration.signature
    this.#key = keyOf(descriptor)
    this.#checkedBy = checkedBy
  }

  /** Returns the key of the registrant's descriptor (see `keyOf`). */
  get key(): number {
    return this.#key
  }

  /** The hash that identifies this registration in anti-entropy. */
  get hash(): number {
    return registrationHash(this.#key, this.term)
  }

  /** Returns the verified registration, or the reason why it is invalid. */
  static check(
    registration: Registration,
    checker: DescriptorChecker,
    runtime: Runtime,
  ): VerifiedRegistration | RegistrationFault {
    // Skip a registration that this checker has already verified. Only nodes in one process share a checker.
    if (#checkedBy in registration && (registration as VerifiedRegistration).#checkedBy === checker)
      return registration as VerifiedRegistration
    const checked = checker.check(registration.descriptor, runtime)
    if (!checked.ok) return checked.fault
    const { peer } = checked.descriptor
    const { term, signature } = registration
    if (!runtime.crypto.verify(peer, CONTEXT, { peer, term }, signature)) return 'forged'
    return new VerifiedRegistration(registration, checked.descriptor, checker)
  }

  static own(registration: Registration, checker: DescriptorChecker): VerifiedRegistration {
    return new VerifiedRegistration(registration, registration.descriptor, checker)
  }
}

export type RegistrationFault = DescriptorFault | 'conflict'

export function signRegistration(descriptor: Descriptor, term: number, runtime: Runtime): Registration {
  const { peer } = descriptor
  return { descriptor, term, signature: runtime.crypto.sign(CONTEXT, { peer, term }) }
}

const CONTEXT = 'visit'
