import { constants, open } from 'node:fs/promises'
import { diskFault, free, RoostError } from '../../overlay/index.ts'
import type { OpenFile } from '../protocol/index.ts'

/** An empty file of this machine, as the command that made it sees it. */
export interface Target {
  readonly file: string
  /** `DEVICE:INODE`. */
  readonly identity: string
}

/**
 * Writes a file of the grid into one that a command has made for it: to pass it through that command takes half as long again. False, and nothing
 * is touched, where this daemon finds another file at that path or may not write it, as in a container of its own.
 */
export async function deliver(
  { entry, read }: OpenFile,
  { file, identity }: Target,
  signal: AbortSignal,
): Promise<boolean> {
  await using handle = await open(file, constants.O_WRONLY | constants.O_NONBLOCK).catch(() => undefined)
  const found = await handle?.stat({ bigint: true })
  if (!handle || !found?.isFile() || found.size > 0n || `${found.dev}:${found.ino}` !== identity) return false
  for await (const piece of read(0, entry.sizeBytes, signal)) {
    signal.throwIfAborted()
    try {
      for (let at = 0; at < piece.length;) at += (await handle.write(piece, at)).bytesWritten
    } catch (cause) {
      const { code, words } = diskFault(cause)
      throw new RoostError(code ?? 'DIRECTORY_UNWRITABLE', `${file} could not be written: ${words}`, { cause })
    }
    free(piece)
  }
  return true
}
