import { asRoostError, type RoostError } from '../../overlay/index.ts'
import { nowMs } from './clock.ts'

/** How long a broken stream is reopened by default without receiving anything. This outlasts a daemon's restart. */
export const RESUME_WITHIN_MS = 30_000
const RESUME_DELAY_MS = 500
/** The delay once an outage has outlasted a restart. A command may have over a hundred streams. */
const LATE_DELAY_MS = 3_000

/** The errors that a daemon's restart or a network outage can cause. */
const TRANSIENT_CODES: ReadonlySet<string> = new Set([
  'CONNECTION_LOST',
  'DAEMON_UNREACHABLE',
  'PEER_UNREACHABLE',
  'CALL_TIMEOUT',
  'BUSY',
  'ROUTE_NOT_FOUND',
  'NODE_LEAVING',
  'PLUGIN_FAILED',
  'CANCELLED',
])

export interface ResumePolicy {
  /** Returns how long to keep trying, or 0 to give up now. A longer answer before it does not count against it. */
  patienceMs(error: RoostError): number
  /** Called after each failed attempt that will be repeated. */
  onBreak?(error: RoostError, outageMs: number): void
}

/** Yields the items of a stream, and reopens it after a failure. `open` tracks the position to resume from. */
export async function* resuming<Item>(
  open: () => AsyncIterable<Item>,
  policy: ResumePolicy,
  signal: AbortSignal,
): AsyncGenerator<Item, void, void> {
  for (let outage: { readonly sinceMs: number; untilMs: number } | undefined; ;) {
    const openedMs = nowMs()
    try {
      for await (const item of open()) {
        outage = undefined
        yield item
      }
      return
    } catch (thrown) {
      const error = asRoostError(thrown)
      // A job may be silent for hours. If its stream was open all that time, the outage has only just begun.
      if (error.code === 'CONNECTION_LOST' && nowMs() - openedMs > RESUME_WITHIN_MS) outage = undefined
      const patienceMs = policy.patienceMs(error)
      outage ??= { sinceMs: nowMs(), untilMs: Infinity }
      outage.untilMs = Math.min(outage.untilMs, nowMs() + patienceMs)
      if (signal.aborted || patienceMs === 0 || nowMs() > outage.untilMs) throw thrown
      const outageMs = nowMs() - outage.sinceMs
      policy.onBreak?.(error, outageMs)
      await pause(outageMs > RESUME_WITHIN_MS ? LATE_DELAY_MS : RESUME_DELAY_MS, signal)
    }
  }
}

export function isTransient({ code }: RoostError): boolean {
  return TRANSIENT_CODES.has(code)
}

/** Sleeps for `delayMs`. Resolves early if the signal aborts, which then makes the caller's next request fail. */
export function pause(delayMs: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer)
      signal.removeEventListener('abort', end)
      resolve()
    }
    const timer = setTimeout(end, delayMs)
    signal.addEventListener('abort', end)
  })
}
