import { getHeapStatistics, setFlagsFromString } from 'node:v8'
import { busyShareMeter } from './idle-gc.ts'

/**
 * How much garbage may gather. A daemon's memory is meant for jobs, so its heap grows little, and gives back what it has emptied. Under a rush that
 * has it mark all that lives every second or two, an eighth of its time: so while it is busy, a small heap is given room.
 */

/** What a heap may hold, garbage included, to have room: with it a daemon gets no larger than one that has much to keep is without. */
export const RELAXED_BYTES_MAX = 100 * 2 ** 20
/** The share of time that its event loop works. Several daemons on few cores are all busy at this. */
const BUSY_SHARE_MIN = 0.05
export const CHECK_MS = 1_000

/** V8 reads these anew whenever it has collected. Until the first look those hold that the daemon was started with (`DAEMON_NODE_FLAGS`). */
const TIGHT = '--heap-growing-percent=20 --memory-saver-mode'
const RELAXED = '--heap-growing-percent=60 --no-memory-saver-mode'

export interface Heap {
  /** The share of time since it was asked last in which this process was busy. */
  busyShare(): number
  usedBytes(): number
  setFlags(flags: string): void
}

/** For the rest of the process, once it has started: bytecode that was cached under other flags is not taken. */
export function relaxHeapWhileBusy({ busyShare, usedBytes, setFlags }: Heap = ofThisProcess()): void {
  let flags: string | undefined
  setInterval(() => {
    const wanted = busyShare() >= BUSY_SHARE_MIN && usedBytes() <= RELAXED_BYTES_MAX ? RELAXED : TIGHT
    if (wanted !== flags) setFlags((flags = wanted))
  }, CHECK_MS).unref()
}

function ofThisProcess(): Heap {
  return {
    busyShare: busyShareMeter(),
    usedBytes: () => getHeapStatistics().used_heap_size,
    setFlags: setFlagsFromString,
  }
}
