import { Tokenizer, Type, type Token } from 'cborg'
import { RoostError } from '../../overlay/index.ts'

/** Lists and tables inside each other. The deepest message of ours has seven; the bound keeps the reader's stack flat. */
export const DEPTH_MAX = 32

/**
 * Values in one message, counting each. A reply with 1,000 descriptors of 40 attributes has about 90,000; the bound
 * keeps a mebibyte of one-byte values from becoming a hundred of objects.
 */
export const ITEMS_MAX = 200_000

/** Counts values and depth while the reader pulls them, so that both bounds hold before anything is built from what is beyond. */
export class BoundedTokenizer extends Tokenizer {
  #itemsLeft = ITEMS_MAX
  /** How many values each open list or table still expects, the innermost last. */
  readonly #expected: number[] = []

  override next(): Token {
    const token = super.next()
    if (this.#itemsLeft-- === 0) throw new RoostError('MESSAGE_MALFORMED', `more than ${ITEMS_MAX} values`)
    const innermost = this.#expected.length - 1
    if (innermost >= 0) this.#expected[innermost]!--
    const isList = Type.equals(token.type, Type.array)
    if (isList || Type.equals(token.type, Type.map)) this.#open(isList ? token.value : token.value * 2)
    while (this.#expected.at(-1) === 0) this.#expected.pop()
    return token
  }

  #open(valuesCount: number): void {
    if (this.#expected.length === DEPTH_MAX)
      throw new RoostError('MESSAGE_MALFORMED', `lists and tables more than ${DEPTH_MAX} deep`)
    this.#expected.push(valuesCount)
  }
}
