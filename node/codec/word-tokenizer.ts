import { Tokenizer, type Token } from 'cborg'

/** Remembers short texts of ASCII. Most are keys, which V8 would have to look up each time that they were made anew. */
export class WordTokenizer extends Tokenizer {
  override next(): Token {
    const { data, _pos: head } = this
    const end = head + 1 + data[head]! - TEXT_HEAD
    if (!(end > head && end <= Math.min(head + 1 + WORD_BYTES_MAX, data.length))) return super.next()
    let slot = 0
    for (let at = head + 1; at < end; at++) {
      if (data[at]! > 0x7f) return super.next()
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
