import { RoostError } from '../../../overlay/index.ts'

/** A clock that advances whenever nothing else can run. Suits code that waits only through `sleep`. */
export class VirtualTime {
  nowMs = 0
  /** The time at which sleeps are rejected as if the node had stopped. */
  stopAtMs = Infinity
  readonly #sleepers: { readonly dueMs: number; wake(): void }[] = []

  readonly sleep = (delayMs: number): Promise<void> =>
    new Promise((resolve, reject) => {
      const dueMs = this.nowMs + delayMs
      const stopped = (): void => reject(new RoostError('CANCELLED', 'the node has stopped'))
      if (dueMs < this.stopAtMs) this.#sleepers.push({ dueMs, wake: resolve })
      else this.#sleepers.push({ dueMs: this.stopAtMs, wake: stopped })
    })

  /** Advances time until the promise settles. Later sleeps stay pending. */
  async until<Value>(settling: Promise<Value>): Promise<Value> {
    let isSettled = false
    const settle = (): void => void (isSettled = true)
    settling.then(settle, settle)
    for (;;) {
      // Drain all pending promise callbacks.
      await new Promise((resolve) => setImmediate(resolve))
      if (isSettled) return settling
      const next = this.#sleepers.sort((one, other) => one.dueMs - other.dueMs).shift()
      if (next === undefined) throw new Error('deadlock: the promise is pending and nothing is sleeping')
      this.nowMs = Math.max(this.nowMs, next.dueMs)
      next.wake()
    }
  }
}
