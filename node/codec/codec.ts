import { decode as decodeCbor, encode as encodeCbor } from 'cborg'
import { RoostError, asRoostError } from '../../overlay/index.ts'
import type { Plain } from '../../overlay/index.ts'
import { BoundedTokenizer } from './tokenizer.ts'

/**
 * Plain values as bytes: CBOR (RFC 8949), written in its core deterministic form (section 4.2.1: shortest lengths, map keys
 * in bytewise order), so that equal values give equal bytes and a signature over them holds. What comes from a peer is read
 * within bounds that are checked before anything is built; the one way to fail is a `RoostError`.
 */

export interface DecodeLimits {
  /** The longest input that is looked at. */
  readonly bytesMax: number
}

/**
 * The canonical bytes of a value. A field that is `undefined` is left out, so `{ a: undefined }` and `{}` are one value;
 * -0 is written as 0, and text with lone surrogates as U+FFFD in their place. What is not plain (a function, a cycle) is a
 * mistake of ours and fails as `INTERNAL`.
 */
export function encode(value: Plain): Uint8Array {
  try {
    return encodeCbor(value, ENCODE_OPTIONS)
  } catch (thrown) {
    throw asRoostError(thrown)
  }
}

/** Encodes a value once where it is given several times in a row: values are not changed, nor are the bytes that are given for one. */
export class LastEncoded {
  #value: Plain
  #bytes: Uint8Array | undefined

  encode(value: Plain): Uint8Array {
    if (this.#bytes === undefined || this.#value !== value) {
      this.#bytes = encode(value)
      this.#value = value
    }
    return this.#bytes
  }
}

/**
 * The value that the bytes stand for; it still has to be parsed, since it may be anything plain. Fails with
 * `MESSAGE_TOO_LARGE` beyond `bytesMax`, and with `MESSAGE_MALFORMED` for whatever is not one CBOR item of plain values: tags,
 * indefinite lengths, lengths that are longer than needed, whole numbers beyond 2^53, keys that are no text or stand twice,
 * too much depth or too many values. Byte strings are copies. `__proto__` is a key like any other: an own field.
 */
export function decode(bytes: Uint8Array, { bytesMax }: DecodeLimits): unknown {
  if (bytes.length > bytesMax)
    throw new RoostError('MESSAGE_TOO_LARGE', `${bytes.length} bytes where at most ${bytesMax} are read`, {
      data: { bytes: bytes.length, bytesMax },
    })
  try {
    // A Buffer's own `slice` shares memory, so it is read as the Uint8Array that it is beneath.
    const plainBytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    return decodeCbor(plainBytes, { ...DECODE_OPTIONS, tokenizer: new BoundedTokenizer(plainBytes, DECODE_OPTIONS) })
  } catch (cause) {
    if (cause instanceof RoostError) throw cause
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new RoostError('MESSAGE_MALFORMED', `not a value: ${reason}`, { cause })
  }
}

/**
 * cborg sorts shortest keys first unless told otherwise. Text begins with its length, so for our keys that is the bytewise order; and
 * cborg's own options for RFC 8949 encode every key anew to compare it, which takes twice the time.
 */
const ENCODE_OPTIONS = { ignoreUndefinedProperties: true }

const DECODE_OPTIONS = {
  strict: true,
  allowIndefinite: false,
  allowBigInt: false,
  rejectDuplicateMapKeys: true,
}
