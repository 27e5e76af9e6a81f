import { statfsSync } from 'node:fs'
import type { Runtime } from '../../overlay/index.ts'
import { FREE_DISK_BYTES_MIN } from '../protocol/index.ts'

/** How long a measurement is reused. On a network file system, each one is a round trip. */
const MEASUREMENT_MS = 250

/** Returns a function that tells whether the disk that holds `path` is too full for another unit. */
export function fullDiskCheck(path: string, runtime: Pick<Runtime, 'nowMs'>): () => boolean {
  let last = { atMs: -Infinity, isFull: false }
  return () => {
    if (runtime.nowMs - last.atMs >= MEASUREMENT_MS) last = { atMs: runtime.nowMs, isFull: isDiskFull(path) }
    return last.isFull
  }
}

/** Returns whether the disk that holds `path` is full. One that does not report its size counts as having room. */
export function isDiskFull(path: string): boolean {
  try {
    const { blocks, bavail, bsize } = statfsSync(path)
    return blocks > 0 && bavail * bsize < FREE_DISK_BYTES_MIN
  } catch {
    return false
  }
}
