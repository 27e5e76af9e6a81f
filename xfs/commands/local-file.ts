import { createReadStream, fstatSync } from 'node:fs'
import { mkdir, open, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { diskFault, RoostError } from '../../overlay/index.ts'

/** What commands read and write on this machine. */

/** What stands for a pipe. */
export const STDIN = '-'
/** What is read at once. */
export const READ_BYTES = 1_048_576

/** Does something with a path; `FILE_UNREADABLE` where that fails. */
export async function reading<Result>(path: string, read: (path: string) => Result | Promise<Result>): Promise<Result> {
  try {
    return await read(path)
  } catch (cause) {
    throw new RoostError('FILE_UNREADABLE', `${path} cannot be read: ${diskFault(cause).words}`, { cause })
  }
}

/** Opened first: a stream that fails before anybody reads it would end the process. */
export async function bytesIn(path: string): Promise<Readable> {
  return (await reading(path, open)).createReadStream({ highWaterMark: READ_BYTES })
}

/** Opens standard input. `process.stdin` would present a directory or a block device as an empty stream. */
export function openStandardInput(): Readable {
  const stats = fstatSync(0)
  if (stats.isDirectory())
    throw new RoostError('EISDIR', 'standard input is a directory', { hint: 'use `roost fs put -r DIRECTORY`' })
  return stats.isBlockDevice() ? createReadStream('', { fd: 0, highWaterMark: READ_BYTES }) : process.stdin
}

/** What the system has said of a path that was to be written. */
export function unwritten(path: string, cause: unknown): RoostError {
  const { code = 'DIRECTORY_UNWRITABLE', words } = diskFault(cause)
  const hint = code === 'DISK_FULL' ? 'make room there, or name another place' : 'name a place where you may write'
  return new RoostError(code, `${path} could not be written: ${words}`, { cause, hint })
}

/** With those above it; one that is there is as good. Node's own recursive way never returns in such places as /proc. */
export async function makeLocalDirectory(path: string, mode?: number): Promise<void> {
  if (await isDirectory(path)) return
  if (dirname(path) !== path) await makeLocalDirectory(dirname(path))
  await mkdir(path, { mode }).catch(async (thrown: unknown) => {
    // Another command may have made it meanwhile.
    if (!(await isDirectory(path))) throw unwritten(path, thrown)
  })
}

async function isDirectory(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() === true
}
