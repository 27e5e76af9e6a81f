import { isUtf8 } from 'node:buffer'

/** The size limit for scripts, which is Slurm's default `max_script_size`. */
export const SCRIPT_BYTES_MAX = 4 * 1024 * 1024

const ESCAPE_OFFSET = 0xdc00
const ESCAPED_BYTES = /([\uDC80-\uDCFF]+)/gu

/**
 * Decodes a script without losing bytes. Outside valid UTF-8, each byte becomes a lone surrogate, as with Python's
 * `surrogateescape`.
 */
export function decodeScript(bytes: Uint8Array): string {
  return Buffer.from(bytes)
    .toString('latin1')
    .replaceAll(/[\x80-\xFF]+/g, (run) => {
      const part = Buffer.from(run, 'latin1')
      return isUtf8(part)
        ? part.toString()
        : Array.from(part, (byte) => String.fromCharCode(ESCAPE_OFFSET + byte)).join('')
    })
}

/** Reverses `decodeScript`. */
export function encodeScript(text: string): Uint8Array<ArrayBuffer> {
  return Buffer.concat(text.split(ESCAPED_BYTES).map((part, index) => Buffer.from(part, index % 2 ? 'latin1' : 'utf8')))
}

/** Reads the bytes that were not UTF-8 as Latin-1, for names and messages. */
export function readableText(text: string): string {
  return text.replaceAll(ESCAPED_BYTES, (run) => Buffer.from(run, 'latin1').toString('latin1'))
}

/** Returns the argument with which `printf %b` writes the original bytes. */
export function printfEscaped(text: string): string {
  return text
    .replaceAll(/[\\\uDC80-\uDCFF]/gu, (char) =>
      char === '\\' ? '\\\\' : `\\0${(char.charCodeAt(0) & 0xff).toString(8)}`,
    )
    .replaceAll('\0', '\\0000')
}
