import { setTimeout as sleep } from 'node:timers/promises'

/** Catches a grid that never recovers. It is several times the longest lease, so that a slow host does not reach it. */
export const HANG_MS = 240_000
const RETRY_MS = 500

/** Repeats an attempt until it succeeds. Throws its last error if that takes too long. */
export async function insist<Result>(attempt: () => Promise<Result> | Result, limitMs = HANG_MS): Promise<Result> {
  const deadlineMs = performance.now() + limitMs
  for (;;) {
    try {
      return await attempt()
    } catch (thrown) {
      if (performance.now() > deadlineMs) throw thrown
    }
    await sleep(RETRY_MS)
  }
}
