import { seededRng, shuffle, type Rng } from '../../overlay/index.ts'

/** The random choices of a day. */
export class Dealer {
  readonly rng: Rng
  readonly #decks = new Map<string, number[]>()

  constructor(seed: number) {
    this.rng = seededRng(seed)
  }

  /** Draws without replacement, so that even a short day has some of everything. */
  deal<Card>(name: string, cards: readonly Card[]): Card {
    const rest = this.#decks.get(name)
    const deck = rest?.length ? rest : shuffle([...cards.keys()], this.rng)
    this.#decks.set(name, deck)
    return cards[deck.pop()!]!
  }

  /** Returns between two thirds of `most` and all of it. */
  about(most: number): number {
    return Math.ceil(most * (1 - this.rng.real() / 3))
  }

  /** Replaces each `@` with a number. */
  fill(text: string): string {
    return text.replaceAll('@', () => String(this.rng.below(1_000_000)))
  }
}
