import { Tokenizer, Type, type Token } from 'cborg'
import { RoostError } from '../../overlay/index.ts'

/** The maximum nesting of arrays and maps, which bounds the decoder's stack. The deepest real message has 7 levels. */
export const DEPTH_MAX = 32

/**
 * The maximum number of values in a message. It stops 1 MiB of one-byte values from expanding into 100 MiB of objects.
 * A reply with 1,000 descriptors of 40 attributes has about 90,000 values.
 */
export const ITEMS_MAX = 200_000

/** Enforces the limits on depth and value count token by token, before the decoder builds anything beyond them. */
export class BoundedTokenizer extends Tokenizer {
  #itemsLeft = ITEMS_MAX
  /** The number of values still expected by each open array or map, innermost last. */
  readonly #expected: number[] = []

  override next(): Token {
    const token = super.next()
    if (this.#itemsLeft-- === 0) throw new RoostError('MESSAGE_MALFORMED', `message has more than ${ITEMS_MAX} values`)
    const innermost = this.#expected.length - 1
    if (innermost >= 0) this.#expected[innermost]!--
    const isList = Type.equals(token.type, Type.array)
    if (isList || Type.equals(token.type, Type.map)) this.#open(isList ? token.value : token.value * 2)
    while (this.#expected.at(-1) === 0) this.#expected.pop()
    return token
  }

  #open(valuesCount: number): void {
    if (this.#expected.length === DEPTH_MAX)
      throw new RoostError('MESSAGE_MALFORMED', `message is nested more than ${DEPTH_MAX} deep`)
    this.#expected.push(valuesCount)
  }
}
