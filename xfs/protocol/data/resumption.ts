import { asRoostError } from '../../../overlay/index.ts'

/** Copies in a row that their stores do not have, until none is asked any more. Some of those before lie elsewhere: places are drawn by the room that is left. */
const MISSED_COUNT_MAX = 24

/**
 * A write that broke off has left its first objects on their stores, under the names of what they hold. So the next one asks for each whether it is there before
 * it sends it, as long as they are. Nothing is remembered for that: it holds after a restart, from any node, and whatever has changed in the file meanwhile.
 */
export class Resumption {
  #missedCount = 0

  /** `put` is told whether to count on the object being there. */
  async put<Result>(put: (isThere: boolean) => Promise<Result>): Promise<Result> {
    if (this.#missedCount < MISSED_COUNT_MAX)
      try {
        const result = await put(true)
        this.#missedCount = 0
        return result
      } catch (thrown) {
        if (asRoostError(thrown).code !== 'OBJECT_CORRUPT') throw thrown
        this.#missedCount++
      }
    return put(false)
  }
}
