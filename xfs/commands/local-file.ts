import { createReadStream, fstatSync } from 'node:fs'
import { mkdir, open, stat } from 'node:fs/promises'
import { dirname } from 'node:path'
import type { Readable } from 'node:stream'
import { diskFault, RoostError } from '../../overlay/index.ts'

/** Access to local files for the `roost fs` commands. */

/** The argument that stands for standard input. */
export const STDIN = '-'
/** The size of each read from a local file. */
export const READ_BYTES = 1_048_576

/** Runs a read operation on a local path, and converts any failure to `FILE_UNREADABLE`. */
export async function readLocal<Result>(
  path: string,
  read: (path: string) => Result | Promise<Result>,
): Promise<Result> {
  try {
    return await read(path)
  } catch (cause) {
    throw readError(path, cause)
  }
}

export function readError(path: string, cause: unknown): RoostError {
  return new RoostError('FILE_UNREADABLE', `cannot read ${path}: ${diskFault(cause).words}`, { cause })
}

/**
 * Returns a stream of a local file. Opens the file first, because an error on a stream without a reader would crash the
 * process.
 */
export async function openLocalFile(path: string): Promise<Readable> {
  return (await readLocal(path, open)).createReadStream({ highWaterMark: READ_BYTES })
}

/** Opens standard input. `process.stdin` would present a directory or a block device as an empty stream. */
export function openStandardInput(): Readable {
  const stats = fstatSync(0)
  if (stats.isDirectory())
    throw new RoostError('EISDIR', 'standard input is a directory', { hint: 'use `roost fs put -r DIRECTORY`' })
  return stats.isBlockDevice() ? createReadStream('', { fd: 0, highWaterMark: READ_BYTES }) : process.stdin
}

/** Converts a system error from writing a local path to a `RoostError`. */
export function writeError(path: string, cause: unknown): RoostError {
  if (cause instanceof Error && cause.name === 'AbortError')
    return new RoostError('CANCELLED', `writing ${path} was cancelled`, { cause })
  const { code = 'DIRECTORY_UNWRITABLE', words } = diskFault(cause)
  const hint =
    code === 'DISK_FULL'
      ? 'free some disk space or choose another destination'
      : 'choose a destination that you can write to'
  return new RoostError(code, `cannot write ${path}: ${words}`, { cause, hint })
}

/** Creates a directory and its parents unless they exist. Node's recursive `mkdir` hangs in places such as /proc. */
export async function makeLocalDirectory(path: string): Promise<void> {
  if (await isDirectory(path)) return
  if (dirname(path) !== path) await makeLocalDirectory(dirname(path))
  await mkdir(path).catch(async (thrown: unknown) => {
    // Another process may have created it in the meantime.
    if (!(await isDirectory(path))) throw writeError(path, thrown)
  })
}

async function isDirectory(path: string): Promise<boolean> {
  return (await stat(path).catch(() => undefined))?.isDirectory() === true
}
