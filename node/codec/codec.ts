import { decode as decodeCbor, encode as encodeCbor } from 'cborg'
import { RoostError, asRoostError } from '../../overlay/index.ts'
import type { Plain } from '../../overlay/index.ts'
import { BoundedTokenizer } from './tokenizer.ts'

/**
 * Encodes plain values as deterministic CBOR (RFC 8949, section 4.2.1: shortest lengths, map keys in bytewise order).
 * Equal values produce equal bytes, so they can be signed. Decoding enforces its limits before it allocates, and only
 * ever throws `RoostError`.
 */

export interface DecodeLimits {
  /** The largest input accepted. */
  readonly bytesMax: number
}

/**
 * Returns the canonical encoding of a value. Fields that are `undefined` are omitted, so `{ a: undefined }` equals
 * `{}`. -0 becomes 0, and lone surrogates become U+FFFD. A value that is not plain, such as a function or a cycle, is a
 * bug and throws `INTERNAL`.
 */
export function encode(value: Plain): Uint8Array {
  try {
    return encodeCbor(value, ENCODE_OPTIONS)
  } catch (thrown) {
    throw asRoostError(thrown)
  }
}

/**
 * Caches the most recent encoding, for a value that is sent several times in a row. Callers must not mutate the value
 * or the bytes.
 */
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
 * Decodes one CBOR item. The caller must still validate its shape. Byte strings are copied, and `__proto__` becomes an
 * ordinary own property.
 *
 * Throws `MESSAGE_TOO_LARGE` above `bytesMax`. Throws `MESSAGE_MALFORMED` for tags, indefinite or non-minimal lengths,
 * integers above 2^53, duplicate or non-string keys, excessive nesting and too many values.
 */
export function decode(bytes: Uint8Array, { bytesMax }: DecodeLimits): unknown {
  if (bytes.length > bytesMax)
    throw new RoostError('MESSAGE_TOO_LARGE', `message of ${bytes.length} bytes exceeds the limit of ${bytesMax}`, {
      data: { bytes: bytes.length, bytesMax },
    })
  try {
    // `Buffer.slice` shares memory, so decode through a plain Uint8Array, whose `slice` copies.
    const plainBytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    return decodeCbor(plainBytes, { ...DECODE_OPTIONS, tokenizer: new BoundedTokenizer(plainBytes, DECODE_OPTIONS) })
  } catch (cause) {
    if (cause instanceof RoostError) throw cause
    const reason = cause instanceof Error ? cause.message : String(cause)
    throw new RoostError('MESSAGE_MALFORMED', `invalid CBOR: ${reason}`, { cause })
  }
}

/**
 * The options for deterministic encoding. cborg sorts shorter keys first by default. For string keys, which start with
 * their length, that equals bytewise order. cborg's RFC 8949 preset gives the same result but takes twice as long,
 * because it re-encodes keys to compare them.
 */
const ENCODE_OPTIONS = { ignoreUndefinedProperties: true }

const DECODE_OPTIONS = {
  strict: true,
  allowIndefinite: false,
  allowBigInt: false,
  rejectDuplicateMapKeys: true,
}
