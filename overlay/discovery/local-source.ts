import type { Descriptor } from '../descriptor/index.ts'
import type { Runtime } from '../env/index.ts'
import type { Plan } from '../layout/index.ts'
import type { CandidateSource, CandidateStream, SeekOptions, SourceStats } from './source.ts'

/** Provides candidates from a fixed list of descriptors, without using the network. */
export class LocalSource implements CandidateSource {
  readonly #descriptors: readonly Descriptor[]
  readonly #runtime: Runtime

  constructor(descriptors: readonly Descriptor[], runtime: Runtime) {
    this.#descriptors = descriptors
    this.#runtime = runtime
  }

  seek(plan: Plan, options: SeekOptions): CandidateStream {
    return new LocalStream([...this.#descriptors], plan, this.#runtime, options)
  }
}

/** Draws descriptors lazily in random order, so that a small query stops early and the load is spread. */
class LocalStream implements CandidateStream {
  readonly #left: Descriptor[]
  readonly #plan: Plan
  readonly #runtime: Runtime
  readonly #options: SeekOptions
  #heldCount = 0

  constructor(left: Descriptor[], plan: Plan, runtime: Runtime, options: SeekOptions) {
    this.#left = left
    this.#plan = plan
    this.#runtime = runtime
    this.#options = options
  }

  get isExhausted(): boolean {
    return this.#left.length === 0
  }

  get stats(): SourceStats {
    return {
      grouping: [],
      cellCount: 1,
      contactCount: 0,
      roundTripCount: 0,
      heldCount: this.#heldCount,
      failedCount: 0,
    }
  }

  async more(count: number): Promise<void> {
    const admitted: Descriptor[] = []
    const ruledOut: string[] = []
    while (admitted.length < count && this.#left.length > 0) {
      const descriptor = this.#draw()
      if (this.#options.except.has(descriptor.peer)) continue
      this.#heldCount++
      if (this.#plan.admits(descriptor, this.#runtime)) admitted.push(descriptor)
      else ruledOut.push(descriptor.peer)
    }
    if (ruledOut.length > 0) this.#options.onRuledOut(ruledOut)
    if (admitted.length > 0) this.#options.onFound(admitted)
  }

  #draw(): Descriptor {
    const index = this.#runtime.rng.below(this.#left.length)
    const drawn = this.#left[index]!
    this.#left[index] = this.#left.at(-1)!
    this.#left.pop()
    return drawn
  }
}
