/** Runs tasks one at a time, in FIFO order. A failed task does not affect later ones. Not reentrant. */
export class Mutex {
  #tail: Promise<unknown> = Promise.resolve()

  /** Runs `task` after all earlier tasks have settled. Never starts it synchronously. */
  run<Result>(task: () => Promise<Result>): Promise<Result> {
    const result = this.#tail.then(task)
    this.#tail = result.catch(() => undefined)
    return result
  }

  /** Resolves when no task is running or queued, including tasks added in the meantime. */
  async idle(): Promise<void> {
    for (let tail; tail !== this.#tail;) await (tail = this.#tail)
  }
}

/** A mutex per key: tasks with different keys run concurrently. An idle key uses no memory. */
export class KeyedMutex {
  readonly #tails = new Map<string, Promise<unknown>>()

  /** Runs `task` after all earlier tasks with this key have settled. Starts it synchronously if there are none. */
  async run<Result>(key: string, task: () => Promise<Result>): Promise<Result> {
    const previous = this.#tails.get(key)
    const result = previous === undefined ? task() : previous.then(task)
    const tail = result.catch(() => undefined)
    this.#tails.set(key, tail)
    try {
      return await result
    } finally {
      if (this.#tails.get(key) === tail) this.#tails.delete(key)
    }
  }

  /** Resolves when no task is running or queued under any key. */
  async idle(): Promise<void> {
    while (this.#tails.size > 0) await Promise.all(this.#tails.values())
  }
}
