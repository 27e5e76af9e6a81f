import { BoundedMap } from '../../../overlay/index.ts'
import { submittedIdOf, type UnitOrder } from '../../protocol/index.ts'

const ARRAYS_COUNT_MAX = 1_000

/**
 * Remembers the arrays of which an element could not start. Their other elements ask for the same, so each further batch
 * would hold the queue for as long, only to fail too. A verdict expires, because the cluster may be changed.
 */
export class ImpossibleArrays {
  readonly #keptMs: number
  readonly #verdicts = new BoundedMap<string, { readonly reason: string; readonly atMs: number }>(ARRAYS_COUNT_MAX)

  constructor(keptMs: number) {
    this.#keptMs = keptMs
  }

  /** Records why a unit cannot start. Returns false if it is not an element. */
  note(order: UnitOrder, reason: string): boolean {
    if (order.array) this.#verdicts.renew(keyOf(order), { reason, atMs: performance.now() })
    return order.array !== undefined
  }

  reasonFor(order: UnitOrder): string | undefined {
    const verdict = this.#verdicts.get(keyOf(order))
    return verdict && performance.now() - verdict.atMs < this.#keptMs ? verdict.reason : undefined
  }
}

/** Includes the request, which the array's owner can change. */
function keyOf({ jobId, cores, memoryBytes, gpus, exclusive, limits }: UnitOrder): string {
  return JSON.stringify([submittedIdOf(jobId), cores, memoryBytes, gpus, exclusive, limits])
}
