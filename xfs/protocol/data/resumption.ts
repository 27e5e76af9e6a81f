import { asRoostError } from '../../../overlay/index.ts'

/**
 * The number of consecutive misses after which probing stops. Some misses are normal, as placement depends on free
 * space.
 */
const MISSED_COUNT_MAX = 24

/**
 * Resumes interrupted uploads. An interrupted write leaves its first objects on the stores under their content hashes,
 * so a new write probes for each object before sending it, for as long as the probes succeed. This needs no saved
 * state: it works after a restart, from any node, and even if the file has changed.
 */
export class Resumption {
  #missedCount = 0

  /** Whether no probe has missed since the last one that succeeded. */
  get isFinding(): boolean {
    return this.#missedCount === 0
  }

  /** Calls `put(true)` to probe for an existing object, and `put(false)` to upload it if necessary. */
  async put<Result>(put: (isThere: boolean) => Promise<Result>): Promise<Result> {
    if (this.#missedCount < MISSED_COUNT_MAX)
      try {
        const result = await put(true)
        this.#missedCount = 0
        return result
      } catch (thrown) {
        if (!['OBJECT_CORRUPT', 'OBJECT_NOT_FOUND'].includes(asRoostError(thrown).code)) throw thrown
        this.#missedCount++
      }
    return put(false)
  }
}
