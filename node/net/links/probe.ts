import type { Throughput } from '../../../overlay/index.ts'
import { PADDING_BYTES_MAX, type LinkRequest } from './messages.ts'

const PINGS_COUNT = 5
/** The limits for each direction. The first third of either is a warm-up. */
const PROBE = { ms: 3_000, bytes: 67_108_864 } as const
/** The most padding in flight, which is a stream's largest flow control window. */
const FLIGHT_BYTES_MAX = 1_048_576
/** The queueing delay at which the padding in flight stops growing, because heartbeats wait behind it. */
const QUEUE_MS_MAX = 50

export interface ProbeResult {
  readonly roundTripMs: number
  readonly send: Throughput
  readonly receive: Throughput
}

/** Measures a link by filling it with padding, one direction at a time. Rejects if a call does. */
export async function probeLink(call: (request: LinkRequest) => Promise<unknown>): Promise<ProbeResult> {
  const timeCall = async (request: LinkRequest): Promise<number> => {
    const startMs = performance.now()
    await call(request)
    return performance.now() - startMs
  }
  let roundTripMs = Infinity
  for (let count = 0; count < PINGS_COUNT; count++) roundTripMs = Math.min(roundTripMs, await timeCall({}))
  const padding = new Uint8Array(PADDING_BYTES_MAX)
  const send = await fill(() => timeCall({ padding }), roundTripMs)
  const receive = await fill(() => timeCall({ wantedBytes: PADDING_BYTES_MAX }), roundTripMs)
  return { roundTripMs, send, receive }
}

/** `transfer` moves one message of padding, and returns how long that took. */
async function fill(transfer: () => Promise<number>, roundTripMs: number): Promise<Throughput> {
  const startMs = performance.now()
  const pending: Promise<number>[] = []
  let [flightCount, doneBytes, leastMs] = [2, 0, Infinity]
  let warmUp = { bytes: 0, endMs: startMs }
  const progressAt = (bytes: number): number => Math.max(bytes / PROBE.bytes, (performance.now() - startMs) / PROBE.ms)
  do {
    while (pending.length < flightCount && progressAt(doneBytes + pending.length * PADDING_BYTES_MAX) < 1) {
      const sending = transfer()
      // Only the first failure is awaited.
      sending.catch(() => {})
      pending.push(sending)
    }
    const tookMs = await pending.shift()
    if (tookMs === undefined) break
    doneBytes += PADDING_BYTES_MAX
    leastMs = Math.min(leastMs, tookMs)
    if (tookMs < leastMs + QUEUE_MS_MAX && flightCount * PADDING_BYTES_MAX < FLIGHT_BYTES_MAX) flightCount++
    if (progressAt(doneBytes) < 1 / 3) warmUp = { bytes: doneBytes, endMs: performance.now() }
  } while (pending.length > 0)
  const bytesPerMs = (doneBytes - warmUp.bytes) / (performance.now() - warmUp.endMs)
  // If the padding in flight hardly queued, then its amount set the rate.
  const isLowerBound = bytesPerMs * roundTripMs > 0.7 * flightCount * PADDING_BYTES_MAX
  return { bitsPerS: Math.ceil(8_000 * bytesPerMs), isLowerBound }
}
