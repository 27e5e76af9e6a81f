import { api, ApiError } from '../../../lib/index.ts'
import { LogBuffer } from './log-buffer.ts'

/** How far behind the end of a log the page may be before it skips ahead. */
const BACKLOG_BYTES = 256 * 1024
/** After this much, the reader pauses and skips ahead, so that a flood of output cannot occupy the browser. */
const CONNECTION_BYTES_MAX = 2 * BACKLOG_BYTES
const PAUSE_MS = 500

/** Follows one stream of a unit, and resumes where it stopped. */
export class LogReader {
  buffer = new LogBuffer()
  readonly #path: string
  #offset = 0

  constructor(path: string) {
    this.#path = path
  }

  /** Reads until the unit has ended. */
  async follow(signal: AbortSignal, onChange: () => void): Promise<void> {
    while (!(await this.#readSome(signal, onChange))) await new Promise((resolve) => setTimeout(resolve, PAUSE_MS))
  }

  /** Returns whether the log is complete. */
  async #readSome(signal: AbortSignal, onChange: () => void): Promise<boolean> {
    const open = (backlog?: number): Promise<Response> =>
      api.fetch(this.#path, { query: { from: this.#offset, follow: true, backlog }, signal })
    let isMidLine = false
    const response = await open(BACKLOG_BYTES).catch((thrown: unknown) => {
      this.#offset = firstKeptOffset(thrown)
      this.buffer = new LogBuffer()
      this.buffer.isCut = isMidLine = true
      return open()
    })
    const reader = response.body!.getReader()
    for (const end = this.#offset + CONNECTION_BYTES_MAX; this.#offset < end;) {
      const { done, value } = await reader.read()
      signal.throwIfAborted()
      if (done) return true
      this.#offset += value.length
      this.buffer.write(isMidLine ? value.subarray(value.subarray(0, 1_000).indexOf(0x0a) + 1) : value)
      isMidLine = false
      onChange()
    }
    await reader.cancel()
    return false
  }
}

/** Returns where to continue after an error that says that the start of a log is gone. Rethrows any other error. */
export function firstKeptOffset(thrown: unknown): number {
  const from = thrown instanceof ApiError ? thrown.data?.['from'] : undefined
  if (typeof from === 'number') return from
  throw thrown
}
