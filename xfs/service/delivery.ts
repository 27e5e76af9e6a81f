import { constants, open, type FileHandle } from 'node:fs/promises'
import { diskFault, free, RoostError } from '../../overlay/index.ts'
import type { OpenFile } from '../protocol/index.ts'

/**
 * Linux gives a write pages as large as it is. In a virtual machine large ones are mostly those that its host has taken back, and to get them
 * takes three times as long as all else.
 */
const WRITE_BYTES_MAX = 262_144

/** An empty file of this machine, as the command that made it sees it. */
export interface Target {
  readonly file: string
  /** `DEVICE:INODE`. */
  readonly identity: string
  /** The version that it is for, where no other will do. */
  readonly ifVersion?: number | undefined
}

/**
 * Writes a file of the grid into one that a command has made for it: to pass it through that command takes half as long again. False, and nothing
 * is touched, where this daemon finds another file at that path or may not write it, as in a container of its own.
 */
export async function deliver(
  { entry, read }: OpenFile,
  { file, identity, ifVersion = entry.version }: Target,
  signal: AbortSignal,
): Promise<boolean> {
  if (ifVersion !== entry.version) return false
  await using handle = await open(file, constants.O_WRONLY | constants.O_NONBLOCK).catch(() => undefined)
  const found = await handle?.stat({ bigint: true })
  if (!handle || !found?.isFile() || found.size > 0n || `${found.dev}:${found.ino}` !== identity) return false
  let position = 0
  for await (const piece of read(0, entry.sizeBytes, signal)) {
    signal.throwIfAborted()
    try {
      await writeAt(handle, piece, position)
    } catch (cause) {
      const { code, words } = diskFault(cause)
      throw new RoostError(code ?? 'DIRECTORY_UNWRITABLE', `${file} could not be written: ${words}`, { cause })
    }
    position += piece.length
    free(piece)
  }
  return true
}

/** In parts, all given to the system at once: it begins the next when one is done, not when this thread has time to say so. */
async function writeAt(handle: FileHandle, bytes: Uint8Array, position: number): Promise<void> {
  const writePart = async (from: number): Promise<void> => {
    const until = Math.min(from + WRITE_BYTES_MAX, bytes.length)
    for (let at = from; at < until;) at += (await handle.write(bytes, at, until - at, position + at)).bytesWritten
  }
  const partsCount = Math.ceil(bytes.length / WRITE_BYTES_MAX)
  await Promise.all(Array.from({ length: partsCount }, (_, part) => writePart(part * WRITE_BYTES_MAX)))
}
