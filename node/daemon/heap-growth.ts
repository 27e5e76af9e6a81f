import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { repeat } from '../../lib/common/index.ts'
import { busyShareMeter } from './idle-gc.ts'

/**
 * Tunes V8's heap growth. A machine's memory is meant for jobs, so the heap normally grows slowly and releases free
 * pages. Under load that causes a full marking pass every 1 to 2 s, about 15% of the daemon's time. A busy daemon
 * may therefore collect a fixed amount of garbage between passes.
 */

/** The garbage that a busy daemon may keep. More saves marking passes, and adds to its peak memory. */
export const BUSY_GARBAGE_BYTES = 72 * 2 ** 20
const GROWTH_PERCENT = { min: 20, max: 150, step: 10 } as const
/**
 * The event loop utilisation that counts as busy. It is low so that it also applies to several daemons on few cores.
 */
const BUSY_SHARE_MIN = 0.05
export const CHECK_MS = 1_000

/**
 * The V8 flags that keep the heap small. V8 rereads them after each collection. `DAEMON_NODE_FLAGS` apply until the
 * first check. Memory saver mode releases empty pages, which are a third of the heap after a burst of jobs. During
 * start-up it would double the number of full collections.
 */
const TIGHT = `--heap-growing-percent=${GROWTH_PERCENT.min} --memory-saver-mode`

export interface Heap {
  /** Returns the event loop utilisation since the previous call. */
  busyShare(): number
  usedBytes(): number
  setFlags(flags: string): void
}

/**
 * Adjusts heap growth for the rest of the process. Call it after start-up, because V8 rejects bytecode that was cached
 * under different flags.
 */
export function relaxHeapWhileBusy({ busyShare, usedBytes, setFlags }: Heap = ofThisProcess()): void {
  let flags: string | undefined
  repeat(() => {
    const wanted = busyShare() >= BUSY_SHARE_MIN ? busyFlags(usedBytes()) : TIGHT
    if (wanted !== flags) setFlags((flags = wanted))
  }, CHECK_MS)
}

function busyFlags(usedBytes: number): string {
  const { min, max, step } = GROWTH_PERCENT
  const percent = Math.min(max, step * Math.floor((100 * BUSY_GARBAGE_BYTES) / usedBytes / step))
  return percent > min ? `--heap-growing-percent=${percent} --no-memory-saver-mode` : TIGHT
}

function ofThisProcess(): Heap {
  return {
    busyShare: busyShareMeter(),
    usedBytes: () => getHeapStatistics().used_heap_size,
    setFlags: setFlagsFromString,
  }
}
