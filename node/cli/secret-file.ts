import { createReadStream } from 'node:fs'
import { RoostError } from '../../overlay/index.ts'

const FILE_BYTES_MAX = 16_384

/** Reads a ticket or a recovery key from a file, or from standard input for `-`. Accepts UTF-8, and UTF-16 with a BOM. */
export async function readSecretFile(file: string): Promise<string> {
  let bytes = Buffer.alloc(0)
  try {
    for await (const chunk of file === '-' ? process.stdin : createReadStream(file)) {
      bytes = Buffer.concat([bytes, chunk as Buffer])
      if (bytes.length > FILE_BYTES_MAX) throw new Error(`it is larger than ${FILE_BYTES_MAX} bytes`)
    }
  } catch (cause) {
    throw new RoostError('USAGE', `${file} cannot be read: ${(cause as Error).message}`, { cause })
  }
  const encoding = bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8'
  return new TextDecoder(encoding)
    .decode(bytes)
    .replaceAll(/\s*[\r\n]\s*/g, '\n')
    .trim()
}
