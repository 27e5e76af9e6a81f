import { decodeEscapedParts } from '../../../lib/common/index.ts'

/** The size limit for scripts, which is Slurm's default `max_script_size`. */
export const SCRIPT_BYTES_MAX = 4 * 1024 * 1024

/** Decodes a script without losing bytes. `encodeEscaped` reverses it. */
export function decodeScript(bytes: Uint8Array): string {
  return decodeEscapedParts(Buffer.from(bytes), /[\x80-\xFF]+/g)
}

/** Returns the argument with which `printf %b` writes the original bytes. */
export function printfEscaped(text: string): string {
  return text
    .replaceAll(/[\\\uDC80-\uDCFF]/gu, (char) =>
      char === '\\' ? '\\\\' : `\\0${(char.charCodeAt(0) & 0xff).toString(8)}`,
    )
    .replaceAll('\0', '\\0000')
}
