import {
  keyOf,
  readDescriptor,
  type Descriptor,
  type DescriptorChecker,
  type DescriptorFault,
} from '../descriptor/index.ts'
import { shape, type Runtime } from '../env/index.ts'
import { visitHash } from './terms.ts'

/** A node's signed registration for one term. The target cell follows from its id. */
export interface Visit {
  readonly descriptor: Descriptor
  readonly term: number
  /** Covers the node's id and the term, under the context `visit`, so a dead node cannot be registered by replay. */
  readonly signature: Uint8Array
}

export const readVisit: shape.Shape<Visit> = shape.record({
  descriptor: readDescriptor,
  term: shape.integer(),
  signature: shape.bytes(64),
})

/** A verified registration, shared by all tables and messages that contain it. */
export class HeldVisit implements Visit {
  readonly descriptor: Descriptor
  readonly term: number
  readonly signature: Uint8Array
  readonly #key: number
  /** The checker that verified this registration. */
  readonly #checkedBy: DescriptorChecker

  private constructor(visit: Visit, descriptor: Descriptor, checkedBy: DescriptorChecker) {
    this.descriptor = descriptor
    this.term = visit.term
    this.signature = visit.signature
    this.#key = keyOf(descriptor)
    this.#checkedBy = checkedBy
  }

  /** `keyOf` its descriptor. */
  get key(): number {
    return this.#key
  }

  /** The hash that identifies this registration in anti-entropy. */
  get hash(): number {
    return visitHash(this.#key, this.term)
  }

  /** Returns the verified registration, or the reason why it is invalid. */
  static check(visit: Visit, checker: DescriptorChecker, runtime: Runtime): HeldVisit | VisitFault {
    // Only nodes of one process have a checker in common.
    if (#checkedBy in visit && (visit as HeldVisit).#checkedBy === checker) return visit as HeldVisit
    const checked = checker.check(visit.descriptor, runtime)
    if (!checked.ok) return checked.fault
    const { peer } = checked.descriptor
    const { term, signature } = visit
    if (!runtime.crypto.verify(peer, CONTEXT, { peer, term }, signature)) return 'forged'
    return new HeldVisit(visit, checked.descriptor, checker)
  }

  static own(visit: Visit, checker: DescriptorChecker): HeldVisit {
    return new HeldVisit(visit, visit.descriptor, checker)
  }
}

export type VisitFault = DescriptorFault | 'conflict'

export function signVisit(descriptor: Descriptor, term: number, runtime: Runtime): Visit {
  const { peer } = descriptor
  return { descriptor, term, signature: runtime.crypto.sign(CONTEXT, { peer, term }) }
}

const CONTEXT = 'visit'
