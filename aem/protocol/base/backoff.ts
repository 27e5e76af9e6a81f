import type { Rng } from '../../../overlay/index.ts'

/**
 * Waits that double from `firstMs` up to `lastMs`, each drawn between half of that and the whole, so that those who failed together do
 * not come back together.
 */
export class Backoff {
  readonly #rng: Pick<Rng, 'real'>
  readonly #firstMs: number
  readonly #lastMs: number
  #nextMs: number

  constructor(rng: Pick<Rng, 'real'>, { firstMs, lastMs }: { firstMs: number; lastMs: number }) {
    this.#rng = rng
    this.#firstMs = firstMs
    this.#lastMs = lastMs
    this.#nextMs = firstMs
  }

  next(): number {
    const ceilingMs = this.#nextMs
    this.#nextMs = Math.min(this.#lastMs, ceilingMs * 2)
    return Math.ceil(ceilingMs * (0.5 + this.#rng.real() / 2))
  }

  reset(): void {
    this.#nextMs = this.#firstMs
  }
}
