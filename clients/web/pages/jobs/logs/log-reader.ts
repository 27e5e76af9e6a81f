import { api, ApiError } from '../../../lib/index.ts'
import { LogBuffer } from './log-buffer.ts'

/** How far behind the end of a log the page may be before it skips ahead. */
const BACKLOG_BYTES = 256 * 1024
/** The most that one update reads of a growing log, whose end it might otherwise never reach. */
const UPDATE_BYTES_MAX = 16 * BACKLOG_BYTES

/** Reads one stream of a unit, a piece at a time. Polling leaves the browser's few connections to other windows. */
export class LogReader {
  readonly #path: string
  buffer = new LogBuffer()
  #offset = 0

  constructor(path: string) {
    this.#path = path
  }

  /** Adds the output since the last update. A failed update changes nothing. */
  async update(hasEnded: boolean, signal: AbortSignal): Promise<void> {
    let from = this.#offset
    const { body } = await api
      .fetch(this.#path, { query: { from, backlog: BACKLOG_BYTES }, signal })
      .catch((thrown: unknown) => {
        from = firstKeptOffset(thrown)
        return api.fetch(this.#path, { query: { from }, signal })
      })
    const { tail, readBytes } = await readTail(body!, hasEnded ? Infinity : UPDATE_BYTES_MAX)
    signal.throwIfAborted()
    const hasGap = from > this.#offset || readBytes > tail.length
    if (hasGap) this.buffer = Object.assign(new LogBuffer(), { isCut: true })
    // After a gap, the first line is incomplete.
    this.buffer.write(hasGap ? tail.subarray(tail.subarray(0, 1_000).indexOf(0x0a) + 1) : tail)
    this.#offset = from + readBytes
  }
}

/** Keeps only the end of a response, because backups ignore `backlog`. */
async function readTail(
  body: ReadableStream<Uint8Array>,
  bytesMax: number,
): Promise<{ tail: Uint8Array; readBytes: number }> {
  const reader = body.getReader()
  let [tail, readBytes] = [new Uint8Array(), 0]
  while (readBytes < bytesMax) {
    const { done, value } = await reader.read()
    if (done) break
    const joined = new Uint8Array(tail.length + value.length)
    joined.set(tail)
    joined.set(value, tail.length)
    tail = joined.subarray(-BACKLOG_BYTES)
    readBytes += value.length
  }
  await reader.cancel()
  return { tail, readBytes }
}

/** Returns where to continue after an error that says that the start of a log is gone. Rethrows any other error. */
export function firstKeptOffset(thrown: unknown): number {
  const from = thrown instanceof ApiError ? thrown.data?.['from'] : undefined
  if (typeof from === 'number') return from
  throw thrown
}
