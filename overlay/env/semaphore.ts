/** Limits how many tasks run concurrently. Tasks wait in FIFO order; the caller must bound how many it queues. */
export class Semaphore {
  readonly #waiters: (() => void)[] = []
  #permits: number

  constructor(permits: number) {
    this.#permits = permits
  }

  /** Runs `task` with a permit and releases the permit when it settles. Starts synchronously if a permit is free. */
  async run<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.#permits > 0) this.#permits--
    else await new Promise<void>((resolve) => this.#waiters.push(resolve))
    try {
      return await task()
    } finally {
      const next = this.#waiters.shift()
      if (next === undefined) this.#permits++
      else next()
    }
  }
}
