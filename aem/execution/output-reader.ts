import { fstatSync, watch } from 'node:fs'
import { open, type FileHandle } from 'node:fs/promises'
import { diskError } from '../data/disk/index.ts'
import { readRange } from '../data/results/index.ts'
import { requireKept } from './output-rotation.ts'

export interface ReadOutputOptions {
  /** The offset to start at. Past the end of the file, the stream waits or ends at once. */
  readonly from: number
  /** If set, follows the file until this resolves, and then reads the remainder. */
  readonly untilEnded?: Promise<void>
  readonly signal: AbortSignal
}

/** How long further changes go unwatched after one, so that a program's many small writes are read and sent together. */
const GATHER_MS = 20
/** The polling interval, for file systems on which a watch misses changes. */
const POLL_MS = 500

/**
 * Streams an output file, at most one chunk ahead of the reader. Fails with `OUTPUT_ROTATED` if rotation overtakes the
 * reader.
 */
export function readOutput(file: string, options: ReadOutputOptions, read = follow): ReadableStream<Uint8Array> {
  // A waiting generator cannot be made to return, so wake it with a signal.
  const cancelled = new AbortController()
  const signal = AbortSignal.any([options.signal, cancelled.signal])
  const chunks = read(file, { ...options, signal })
  return new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const { done, value } = await chunks.next()
        if (done) controller.close()
        else controller.enqueue(value)
      },
      cancel() {
        cancelled.abort()
        // A generator that is paused at a chunk closes its files only when it is resumed.
        chunks.return().catch(() => {})
      },
    },
    { highWaterMark: 1 },
  )
}

async function* follow(file: string, options: ReadOutputOptions): AsyncGenerator<Uint8Array, void, void> {
  const { untilEnded, signal } = options
  let handle: FileHandle
  try {
    handle = await open(file, 'r')
  } catch (thrown) {
    throw diskError(thrown, 'the output could not be read', 'UNIT_NOT_FOUND')
  }
  const changes = new Changes(file, untilEnded, signal)
  let position = options.from
  try {
    while (!signal.aborted) {
      // Capture both before reading, so that no write before the end or since the last read is missed.
      const isLastRead = changes.haveEnded
      const next = changes.next()
      for await (const chunk of readRange(handle.fd, position, fstatSync(handle.fd).size)) {
        if (signal.aborted) return
        if (chunk.includes(0)) await requireKept(file, position)
        position += chunk.length
        yield chunk
      }
      if (isLastRead) return
      await next
    }
  } finally {
    changes.close()
    await handle.close()
  }
}

/** Signals that a file may have changed or that its writer has finished. */
export class Changes {
  haveEnded: boolean
  readonly #file: string
  #watcher: { close(): void } | undefined
  #gathering: NodeJS.Timeout | undefined
  readonly #timer: NodeJS.Timeout
  #wake: () => void = () => {}

  constructor(file: string, untilEnded: Promise<void> | undefined, signal: AbortSignal) {
    this.#file = file
    this.haveEnded = untilEnded === undefined
    if (!this.haveEnded) this.#watch()
    this.#timer = setInterval(() => this.#wake(), POLL_MS)
    const end = (): void => {
      this.haveEnded = true
      this.#wake()
    }
    untilEnded?.then(end, end)
    signal.addEventListener('abort', () => this.#wake(), { once: true })
  }

  /** Resolves at the next change after this call. */
  next(): Promise<void> {
    return new Promise((resolve) => {
      this.#wake = resolve
    })
  }

  close(): void {
    clearInterval(this.#timer)
    clearTimeout(this.#gathering)
    this.#watcher?.close()
    this.#wake()
  }

  #watch(): void {
    this.#watcher = watchQuietly(this.#file, () => {
      this.#watcher?.close()
      this.#gathering = setTimeout(() => this.#watch(), GATHER_MS)
      this.#wake()
    })
    // The file may have changed while it was not watched.
    this.#wake()
  }
}

/** Watches a file if possible. The kernel limits watches; without one, polling takes over. */
function watchQuietly(file: string, onChange: () => void): { close(): void } | undefined {
  try {
    return watch(file, { persistent: false }, onChange).on('error', () => {})
  } catch {
    return undefined
  }
}
