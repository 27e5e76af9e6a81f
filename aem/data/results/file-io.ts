import { createHash } from 'node:crypto'
import { read, readSync } from 'node:fs'
import { promisify } from 'node:util'
import { countBufferGarbage } from '../../../lib/common/index.ts'

/**
 * Results are often thousands of small files. A trip through the thread pool costs far more than the system call that
 * it makes, so small operations are synchronous, and loops yield to the event loop through a `TimeSlice`.
 */

/** Each chunk passes a dozen streams and generators on its way to a user, which cost as much as moving 100 KiB. */
export const CHUNK_BYTES = 512 * 1024

const readAsync = promisify(read)

/** Yields the bytes of an open file from `start` up to `end`, or up to its end if it is shorter. */
export async function* readRange(fd: number, start: number, end: number): AsyncGenerator<Uint8Array, void, void> {
  for (let position = start; position < end;) {
    const buffer = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, end - position))
    const count =
      buffer.length < CHUNK_BYTES
        ? readSync(fd, buffer, 0, buffer.length, position)
        : (await readAsync(fd, buffer, 0, buffer.length, position)).bytesRead
    if (count === 0) return
    position += count
    countBufferGarbage(count)
    yield buffer.subarray(0, count)
  }
}

export async function sha256Of(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}
