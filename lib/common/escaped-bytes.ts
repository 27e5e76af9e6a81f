// File names and scripts are bytes, and need not be UTF-8. In a string, each byte above 0x7F of an invalid name is the
// lone surrogate 0xDC00 plus the byte, as with Python's `surrogateescape`. Such strings survive JSON.
import { isUtf8 } from 'node:buffer'

const ESCAPE_BASE = 0xdc00
const ESCAPED_RUN = /([\uDC80-\uDCFF]+)/u

/** Decodes a name without losing bytes. If it is not UTF-8, all of its bytes above 0x7F are escaped. */
export function decodeEscaped(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString()
  return Array.from(bytes, (byte) => String.fromCharCode(byte < 0x80 ? byte : ESCAPE_BASE + byte)).join('')
}

/** Applies `decodeEscaped` to each match of `part`, a global pattern that must cover every byte above 0x7F. */
export function decodeEscapedParts(bytes: Buffer, part: RegExp): string {
  if (isUtf8(bytes)) return bytes.toString()
  return bytes.toString('latin1').replaceAll(part, (found) => decodeEscaped(Buffer.from(found, 'latin1')))
}

/** Returns the bytes that `decodeEscaped` or `decodeEscapedParts` was given. */
export function encodeEscaped(text: string): Buffer<ArrayBuffer> {
  if (text.isWellFormed()) return Buffer.from(text)
  // Latin-1 keeps the low byte of each surrogate.
  return Buffer.concat(text.split(ESCAPED_RUN).map((run, at) => Buffer.from(run, at % 2 ? 'latin1' : 'utf8')))
}
