import type { Log } from '../../overlay/contract/index.ts'
import { isOverloaded } from './overload.ts'

/**
 * Reclaims the memory left over from start-up. Loading 1,500 modules leaves half-empty pages, a young generation at its
 * maximum size and compiled code that ran only once: 29 of an idle daemon's 144 MiB. V8 frees these only under memory
 * pressure or on `LowMemoryNotification`, which the inspector exposes as `HeapProfiler.collectGarbage`. That pauses the
 * daemon for 250 to 500 ms, so it runs rarely and only when the daemon is idle. It also waits while the machine is
 * overloaded, where the pause would last long enough for peers to suspect a failure.
 */

/** The delay before the first collection. Start-up and initial discovery are over by then. */
const FIRST_MS = 20_000
const AGAIN_MS = 1_800_000
/** How long a collection is postponed if the daemon is busy. */
const BUSY_MS = 20_000
/** The event loop utilisation above which the daemon counts as busy. */
const BUSY_SHARE_MAX = 0.2

export interface GarbageCollector {
  /** Returns the event loop utilisation since the previous call. */
  busyShare(): number
  isOverloaded(): boolean
  collect(): Promise<void>
}

/** Schedules garbage collections for idle periods. Returns a function that cancels them. */
export function startIdleGc(log: Log, collector: GarbageCollector = ofThisProcess()): () => void {
  let timer: NodeJS.Timeout
  const wait = (delayMs: number): void => {
    timer = setTimeout(() => {
      if (collector.busyShare() > BUSY_SHARE_MAX || collector.isOverloaded()) return wait(BUSY_MS)
      wait(AGAIN_MS)
      collector.collect().catch((error: unknown) => log.debug({ error }, 'idle garbage collection failed'))
    }, delayMs).unref()
  }
  wait(FIRST_MS)
  return () => clearTimeout(timer)
}

function ofThisProcess(): GarbageCollector {
  return { busyShare: busyShareMeter(), isOverloaded, collect: collectGarbage }
}

/** Returns a function that reports the event loop utilisation since its previous call. */
export function busyShareMeter(): () => number {
  let before = performance.eventLoopUtilization()
  return () => {
    const { utilization } = performance.eventLoopUtilization(before)
    before = performance.eventLoopUtilization()
    return utilization
  }
}

/** Runs a full garbage collection, which blocks the event loop. */
export async function collectGarbage(): Promise<void> {
  const { Session } = await import('node:inspector')
  const session = new Session()
  session.connect()
  try {
    await new Promise<void>((resolve, reject) =>
      session.post('HeapProfiler.collectGarbage', (error) => (error === null ? resolve() : reject(error))),
    )
  } finally {
    session.disconnect()
  }
}
