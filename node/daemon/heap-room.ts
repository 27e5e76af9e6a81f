import { setFlagsFromString } from 'node:v8'
import { TIGHT_HEAP_FLAGS } from '../client/index.ts'
import { busyShareMeter } from './tidy.ts'

/**
 * A daemon's memory is meant for jobs, so it starts with a heap that grows little and gives back what it has emptied (`TIGHT_HEAP_FLAGS`).
 * Under a rush that has it mark all that lives every second or two, an eighth of its time. So while it is busy, and small, its heap is given room.
 */

/** Resident memory up to which there is room: with it a daemon gets no larger than one that has much to keep is without. */
export const ROOMY_BYTES_MAX = 200 * 2 ** 20
/** The share of time that its event loop works. Several daemons on few cores are all busy at this. */
const BUSY_SHARE_MIN = 0.05
export const LOOK_MS = 1_000

/** V8 reads such flags anew whenever it has collected. */
const FLAGS = { tight: TIGHT_HEAP_FLAGS.join(' '), roomy: '--heap-growing-percent=100 --no-memory-saver-mode' }

export interface Heap {
  /** The share of time since it was asked last in which this process was busy. */
  busyShare(): number
  residentBytes(): number
  setFlags(flags: string): void
}

/** For the rest of the process, once it has started: bytecode that was cached under other flags is not taken. */
export function giveRoomWhileBusy({ busyShare, residentBytes, setFlags }: Heap = ofThisProcess()): void {
  let flags = FLAGS.tight
  setInterval(() => {
    const wanted = busyShare() >= BUSY_SHARE_MIN && residentBytes() <= ROOMY_BYTES_MAX ? FLAGS.roomy : FLAGS.tight
    if (wanted !== flags) setFlags((flags = wanted))
  }, LOOK_MS).unref()
}

function ofThisProcess(): Heap {
  return { busyShare: busyShareMeter(), residentBytes: process.memoryUsage.rss, setFlags: setFlagsFromString }
}
