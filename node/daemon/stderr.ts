import { writeSync } from 'node:fs'
import { Writable } from 'node:stream'

const STDERR = 2

/** How often a write to a full non-blocking pipe is retried before the line is dropped. */
const RETRIES_COUNT_MAX = 20
const RETRY_MS = 5

/**
 * Returns a synchronous stderr stream that never fails, so that a full disk or a closed pipe does not stop the daemon.
 * Lines that cannot be written are dropped. After a partial write, the next entry starts on a new line.
 */
export function lossyStderr(write: (bytes: Uint8Array) => number = (bytes) => writeSync(STDERR, bytes)): Writable {
  let isMidLine = false
  return new Writable({
    decodeStrings: true,
    write(chunk: Buffer, _encoding, done) {
      const bytes = isMidLine ? Buffer.concat([Buffer.from('\n'), chunk]) : chunk
      const writtenCount = writeAll(bytes, write)
      if (writtenCount > 0) isMidLine = writtenCount < bytes.length
      done()
    },
  })
}

/** Writes as much as possible and returns the number of bytes written. */
function writeAll(bytes: Uint8Array, write: (bytes: Uint8Array) => number): number {
  let writtenCount = 0
  for (let retriesCount = 0; writtenCount < bytes.length;) {
    try {
      writtenCount += write(bytes.subarray(writtenCount))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EAGAIN' || retriesCount++ >= RETRIES_COUNT_MAX) break
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, RETRY_MS)
    }
  }
  return writtenCount
}
