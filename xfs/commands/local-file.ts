import { open } from 'node:fs/promises'
import type { Readable } from 'node:stream'
import { diskFault, RoostError } from '../../overlay/index.ts'
import { demandUtf8 } from '../protocol/index.ts'

/** What commands read on this machine. */

/** What stands for what is piped in. */
export const STDIN = '-'
/** Of a file that is made of bytes alone. */
export const NEW_MODE = 0o644
/** What is read at once. */
export const READ_BYTES = 1_048_576

/** Does something with a path; `FILE_UNREADABLE` where that fails. */
export async function reading<Result>(path: string, read: (path: string) => Result | Promise<Result>): Promise<Result> {
  try {
    return await read(path)
  } catch (cause) {
    demandUtf8(path)
    throw new RoostError('FILE_UNREADABLE', `${path} cannot be read: ${diskFault(cause).words}`, { cause })
  }
}

/** Opened first: a stream that fails before anybody reads it would end the process. */
export async function bytesIn(path: string): Promise<Readable> {
  return (await reading(path, open)).createReadStream({ highWaterMark: READ_BYTES })
}
