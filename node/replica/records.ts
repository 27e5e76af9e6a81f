import { crc32 } from 'node:zlib'
import { RoostError, type Plain } from '../../overlay/index.ts'
import { decode, encode } from '../codec/index.ts'

/**
 * The layout of the replica database. `g/<group>` maps a group to a numbered key range, which the stored format calls a
 * `place`. Each range holds a head record, log entries and snapshot chunks. Every value starts with a checksum of its
 * key and contents, to detect corruption.
 */

/** The size limit for a value. A snapshot chunk is at most 25% of it. */
const VALUE_BYTES_MAX = 1_048_576
const CHECKSUM_BYTES = 4

export const GROUPS = { gte: 'g/', lt: 'g0' }
export const RANGES = { gte: 'p/', lt: 'p0' }

/** The key range for recent batch numbers. */
export const RING = { gte: 'b/', lt: 'b0' }

export interface Range {
  readonly gte: string
  readonly lt: string
}

export function groupKey(group: string): string {
  return `g/${group}`
}

export function ringKey(number: number): string {
  return `b/${digits(number)}`
}

/**
 * Returns the keys of one range. Entries are grouped by epoch and chunks by slot, so switching to a new one discards
 * the old one atomically.
 */
export function rangeKeys(place: number) {
  const prefix = `p/${digits(place)}`
  return {
    all: { gte: `${prefix}/`, lt: `${prefix}0` },
    head: `${prefix}/h`,
    entry: (epoch: number, index: number) => `${prefix}/e/${digits(epoch)}/${digits(index)}`,
    entries: (epoch: number, first: number): Range => ({
      gte: `${prefix}/e/${digits(epoch)}/${digits(first)}`,
      lt: `${prefix}/e/${digits(epoch)}0`,
    }),
    chunk: (slot: number, number: number) => `${prefix}/c/${digits(slot)}/${digits(number)}`,
    chunks: (slot: number): Range => ({ gte: `${prefix}/c/${digits(slot)}/`, lt: `${prefix}/c/${digits(slot)}0` }),
  }
}

export type RangeKeys = ReturnType<typeof rangeKeys>

/** Returns the number of the range that contains a key. */
export function rangeOf(key: string): number {
  return Number(key.slice(2, 2 + DIGITS))
}

/** Returns the number at the end of a key. */
export function numberOf(key: string): number {
  return Number(key.slice(-DIGITS))
}

export function encodeChecked(key: string, value: Plain): Uint8Array {
  const bytes = encode(value)
  const checked = new Uint8Array(CHECKSUM_BYTES + bytes.length)
  checked.set(bytes, CHECKSUM_BYTES)
  new DataView(checked.buffer).setUint32(0, checksum(key, bytes))
  return checked
}

/** Verifies a stored value's checksum and decodes it. Throws `STORE_FAILED`, naming the key, on a mismatch. */
export function decodeChecked(key: string, checked: Uint8Array): unknown {
  const bytes = checked.subarray(CHECKSUM_BYTES)
  const isIntact =
    checked.length > CHECKSUM_BYTES &&
    new DataView(checked.buffer, checked.byteOffset).getUint32(0) === checksum(key, bytes)
  if (!isIntact) throw damaged(`checksum mismatch at ${key}`)
  return decode(bytes, { bytesMax: VALUE_BYTES_MAX })
}

export function damaged(what: string, cause?: unknown): RoostError {
  return new RoostError('STORE_FAILED', what, { cause, data: { isDamaged: true } })
}

/** Returns whether an error means corruption rather than a temporary I/O failure. */
export function isDamage(error: unknown): boolean {
  if (error instanceof RoostError && (error.data?.['isDamaged'] === true || error.code === 'MESSAGE_MALFORMED'))
    return true
  const { code, message = '', cause } = (error ?? {}) as { code?: unknown; message?: string; cause?: unknown }
  if (code === 'LEVEL_CORRUPTION' || /corruption/i.test(message)) return true
  return cause !== undefined && cause !== error && isDamage(cause)
}

const DIGITS = 16

/** Pads a number to the width of the largest safe integer, so that keys sort numerically. */
function digits(number: number): string {
  return String(number).padStart(DIGITS, '0')
}

function checksum(key: string, bytes: Uint8Array): number {
  return crc32(bytes, crc32(key))
}
