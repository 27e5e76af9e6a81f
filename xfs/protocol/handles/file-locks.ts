import { asRoostError, type AbortSignalLike } from '../../../overlay/index.ts'
import { LOCK_MS, type Entry, type Place } from '../catalog/index.ts'
import type { DataHost, UsedVolume } from '../data/index.ts'

/** How soon it is tried again to lock what others have locked, and how much later each time. */
const AGAIN_MS = 50
const AGAIN_MS_MAX = 1_000
/** How often holders say that they are there. */
export const RENEW_MS = LOCK_MS / 3

/** Bytes of a file: without `until` to its end, wherever that will be. */
export interface LockRange {
  readonly from: number
  readonly until?: number
}

export interface LockOptions {
  /** For one alone, who may write; otherwise others may have such locks too. */
  readonly isExclusive: boolean
  /** How long it is waited for others: not at all without it. That also ends two who wait for each other. */
  readonly waitMs?: number
  readonly signal?: AbortSignalLike
}

/** Locks a part of a file for a handle, and gives what the file is then. `EAGAIN` where others keep it for too long. */
export async function lockFile(
  { host, volume }: { readonly host: Pick<DataHost, 'sleep' | 'runtime'>; readonly volume: UsedVolume },
  wanted: { readonly place: Place; readonly handle: number; readonly isMore: boolean } & LockRange,
  { isExclusive, waitMs = 0, signal }: LockOptions,
): Promise<Entry> {
  const { runtime, sleep } = host
  const untilMs = runtime.nowMs + waitMs
  for (let againMs = AGAIN_MS; ; againMs = Math.min(2 * againMs, AGAIN_MS_MAX))
    try {
      return (await volume.tell('entry', { type: 'lock', ...wanted, isExclusive })).entry
    } catch (thrown) {
      const leftMs = untilMs - runtime.nowMs
      if (asRoostError(thrown).code !== 'EAGAIN' || leftMs <= 0 || signal?.aborted) throw thrown
      // Who waits for the same is not to come at the same moment each time.
      await sleep(Math.min(leftMs, againMs / 2 + runtime.rng.below(againMs / 2)))
    }
}
