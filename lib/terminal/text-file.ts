import { createReadStream } from 'node:fs'
import { RoostError } from '../../overlay/index.ts'

/** Reads a file, or standard input for `-`. Accepts UTF-8, and UTF-16 with a BOM. Throws `USAGE`. */
export async function readTextFile(file: string, bytesMax: number): Promise<string> {
  let bytes = Buffer.alloc(0)
  try {
    for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
      bytes = Buffer.concat([bytes, chunk as Buffer])
      if (bytes.length > bytesMax) throw new Error(`it is larger than ${bytesMax} bytes`)
    }
  } catch (cause) {
    throw new RoostError('USAGE', `${file} cannot be read: ${(cause as Error).message}`, { cause })
  }
  return decodeText(bytes)
}

/** Decodes UTF-8, or UTF-16 with a BOM. */
export function decodeText(bytes: Uint8Array): string {
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8'
  return new TextDecoder(encoding).decode(bytes)
}
