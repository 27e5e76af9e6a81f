import type { Plain } from '../../env/index.ts'
import { shape, type Shape } from '../../env/index.ts'

/**
 * Sizing and normalisation of log values. Every replica must see the same value, whether it came from a local caller,
 * the network or the disk. A value is therefore normalised to the result of a CBOR round trip before it enters the log.
 */

/** The maximum nesting depth of a snapshot chunk. With its envelope it stays within the codec's limit. */
export const PLAIN_DEPTH_MAX = 16
/** The maximum nesting depth of a command, query or reply. It leaves headroom for storing one in a snapshot. */
export const COMMAND_DEPTH_MAX = 11

/** The weight of a value that is not serialisable or is nested too deeply. */
const TOO_HEAVY = Infinity

/** Accepts any serialisable value except `undefined`, up to a weight and a nesting depth. */
export function plain(weightMax: number, depthMax = PLAIN_DEPTH_MAX): Shape<NonNullable<Plain> | null> {
  return (value, path) => {
    if (value === undefined || weigh(value, depthMax) > weightMax)
      throw shape.malformed(path, `a value of at most ${weightMax} bytes and ${depthMax} levels of nesting`)
    return value as NonNullable<Plain> | null
  }
}

/**
 * Returns a value's weight: an upper bound on its CBOR size in bytes, and at least 2 per item. A weight limit therefore
 * bounds both the bytes and the items of a message.
 */
export function weigh(value: unknown, depthLeft = PLAIN_DEPTH_MAX): number {
  switch (typeof value) {
    case 'string':
      return 5 + textBytes(value)
    case 'number':
      return 9
    case 'boolean':
    case 'undefined':
      return 2
    case 'object':
      break
    default:
      return TOO_HEAVY
  }
  if (value === null) return 2
  if (value instanceof Uint8Array) return 5 + value.length
  if (depthLeft === 0) return TOO_HEAVY
  let weight = 5
  if (Array.isArray(value)) for (const item of value) weight += weigh(item, depthLeft - 1)
  else
    for (const key of Object.keys(value))
      weight += 5 + textBytes(key) + weigh((value as Record<string, unknown>)[key], depthLeft - 1)
  return weight
}

/** Returns the value as after a CBOR round trip: sorted keys, no undefined fields, no -0 and well-formed strings. */
export function canonical(value: Plain): Plain {
  if (typeof value === 'string') return value.toWellFormed()
  if (typeof value === 'number') return value === 0 ? 0 : value
  if (typeof value !== 'object' || value === null) return value
  if (value instanceof Uint8Array) return value.slice()
  if (Array.isArray(value)) return value.map(canonical)
  const table = value as { readonly [key: string]: Plain }
  const copy: Record<string, Plain> = {}
  for (const key of Object.keys(table).sort(byCodecOrder))
    if (table[key] !== undefined) define(copy, key.toWellFormed(), canonical(table[key]))
  return copy
}

/** Sets an own property, even if the key is `__proto__`. */
function define(target: Record<string, Plain>, key: string, value: Plain): void {
  if (key !== '__proto__') target[key] = value
  else Object.defineProperty(target, key, { value, enumerable: true, configurable: true, writable: true })
}

/** Compares map keys in the order of deterministic CBOR (RFC 8949, 4.2.1): shorter keys first, then bytewise. */
function byCodecOrder(one: string, other: string): number {
  return textBytes(one) - textBytes(other) || compareByCodePoints(one, other)
}

/** Compares strings by code point, which is the order of their UTF-8 bytes. */
function compareByCodePoints(one: string, other: string): number {
  for (let index = 0; index < one.length && index < other.length; index++) {
    const [a, b] = [one.codePointAt(index)!, other.codePointAt(index)!]
    if (a !== b) return a - b
  }
  return one.length - other.length
}

function textBytes(text: string): number {
  let bytes = text.length
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index)
    if (unit < 0x80) continue
    // UTF-8 uses 2 bytes up to U+07FF and 3 above. Each half of a surrogate pair counts as 2.
    bytes += unit < 0x800 || (unit >= 0xd800 && unit < 0xe000) ? 1 : 2
  }
  return bytes
}
