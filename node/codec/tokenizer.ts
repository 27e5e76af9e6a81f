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
    const token = this.#word() ?? super.next()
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

  /** The next token, where it is a short text of ASCII. Most are keys, which V8 would have to look up each time that they were made anew. */
  #word(): Token | undefined {
    const { data, _pos: head } = this
    const end = head + 1 + data[head]! - TEXT_HEAD
    if (!(end > head && end <= Math.min(head + 1 + WORD_BYTES_MAX, data.length))) return undefined
    let slot = 0
    for (let at = head + 1; at < end; at++) {
      if (data[at]! > 0x7f) return undefined
      slot = (31 * slot + data[at]!) % WORDS_COUNT_MAX
    }
    const known = words[slot]
    if (known === undefined || !spells(known.value, data, head + 1, end)) return (words[slot] = super.next())
    this._pos = end
    return known
  }
}

/** A text of up to 23 bytes begins with this and its length in one byte (RFC 8949, 3.1). */
const TEXT_HEAD = 0x60
const WORD_BYTES_MAX = 23
const WORDS_COUNT_MAX = 1_024

/** By a hash of its bytes the one that was read last. */
const words = Array.from<Token | undefined>({ length: WORDS_COUNT_MAX })

function spells(word: string, bytes: Uint8Array, start: number, end: number): boolean {
  if (word.length !== end - start) return false
  for (let at = start; at < end; at++) if (word.charCodeAt(at - start) !== bytes[at]) return false
  return true
}
