import { createReadStream } from 'node:fs'
import { RoostError } from '../../overlay/index.ts'
import { decodeText } from './encoding.ts'

/** Reads a file, or standard input for `-`. Throws `USAGE` if it is too long or `decodeText` refuses it. */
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
  return decodeText(bytes, file === '-' ? 'standard input' : file)
}
