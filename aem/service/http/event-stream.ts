import { setImmediate as turn } from 'node:timers/promises'
import { EVENTS_COUNT_MAX, type JobEvent, type JobId } from '../../protocol/index.ts'

/** Wakes a job's local followers when its log grows. They then read the new events from the log. */
export class LogNotifier {
  readonly #waiting = new Map<JobId, Set<() => void>>()

  /** The current number of followers. */
  get count(): number {
    let count = 0
    for (const wakes of this.#waiting.values()) count += wakes.size
    return count
  }

  grew(jobId: JobId): void {
    for (const wake of this.#waiting.get(jobId) ?? []) wake()
  }

  /** Calls `wake` whenever the job's log grows. Returns a function that unsubscribes. */
  watch(jobId: JobId, wake: () => void): () => void {
    const wakes = this.#waiting.get(jobId) ?? new Set()
    this.#waiting.set(jobId, wakes.add(wake))
    return () => {
      wakes.delete(wake)
      if (wakes.size === 0 && this.#waiting.get(jobId) === wakes) this.#waiting.delete(jobId)
    }
  }
}

export interface EventStreamOptions {
  readonly from: number
  /** Whether to wait for new events until the job ends. */
  readonly follow: boolean
  readonly signal: AbortSignal
}

/**
 * Polling interval for an idle log. After a failover there are no more local notifications, so only polling reveals
 * that followers must move to the new controller.
 */
const LOOK_MS = 10_000

/** Yields the events in a job's log in order, each exactly once. */
export async function* eventStream(
  jobId: JobId,
  read: (fromNumber: number) => Promise<readonly JobEvent[]>,
  growth: LogNotifier,
  { from, follow, signal }: EventStreamOptions,
): AsyncGenerator<JobEvent, void, void> {
  let next = from
  let hasGrown = Promise.withResolvers<void>()
  const wake = (): void => hasGrown.resolve()
  const unwatch = growth.watch(jobId, wake)
  signal.addEventListener('abort', wake, { once: true })
  try {
    while (!signal.aborted) {
      // Reset before reading, so that an append during the read is not missed.
      hasGrown = Promise.withResolvers()
      const events = await read(next)
      for (const event of events) {
        next = event.number + 1
        yield event
        if (event.type === 'ended') return
      }
      // A long log is read from memory, which would otherwise keep timers and sockets waiting.
      if (events.length >= EVENTS_COUNT_MAX) await turn()
      if (events.length > 0) continue
      if (!follow) return
      const look = setTimeout(wake, LOOK_MS).unref()
      await hasGrown.promise
      clearTimeout(look)
    }
  } finally {
    unwatch()
    signal.removeEventListener('abort', wake)
  }
}

/** Encodes values as NDJSON, buffering one line. Stops when `signal` aborts or the reader cancels. */
export function jsonLines(
  values: (signal: AbortSignal) => AsyncGenerator<unknown, void, void>,
  signal: AbortSignal,
): ReadableStream<Uint8Array> {
  const encoder = new TextEncoder()
  // `return()` cannot interrupt a generator that is awaiting, so cancel it through a signal.
  const cancelled = new AbortController()
  const lines = values(AbortSignal.any([signal, cancelled.signal]))
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { done, value } = await lines.next()
      if (done) controller.close()
      else controller.enqueue(encoder.encode(`${JSON.stringify(value)}\n`))
    },
    cancel() {
      cancelled.abort()
    },
  })
}
