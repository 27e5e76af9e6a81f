/** Sleeps as `CallEnv` does: rejects when the protocol is stopped. */
export type Sleep = (delayMs: number, woken?: Promise<void>) => Promise<void>

/** Something to wait for that may be called early. One waits at a time; a poke that finds nobody waiting is kept for the next. */
export class Waker {
  readonly #sleep: Sleep
  #isWoken = false
  #resolve: (() => void) | undefined

  constructor(sleep: Sleep) {
    this.#sleep = sleep
  }

  wake(): void {
    this.#isWoken = true
    this.#resolve?.()
  }

  /** Until somebody poked, or the time is over where there is one. */
  async wait(delayMs?: number): Promise<void> {
    if (!this.#isWoken) {
      const woken = new Promise<void>((resolve) => (this.#resolve = resolve))
      await (delayMs === undefined ? woken : Promise.race([woken, this.#sleep(delayMs, woken)]))
    }
    this.#isWoken = false
    this.#resolve = undefined
  }

  /** The same without a time, for many who wait for long: it holds no suspended function. `act` must not throw. */
  whenWoken(act: () => void): void {
    this.#resolve = (): void => {
      this.#resolve = undefined
      void this.wait().then(act)
    }
    if (this.#isWoken) this.#resolve()
  }
}

/** What was asked for lately, by names that come once: a request may arrive twice, within moments. */
export class RecentRequests {
  /** Most jobs are never asked for anything. */
  #known: Set<string> | undefined

  /** Whether it comes for the first time. */
  isNew(requestId: string): boolean {
    this.#known ??= new Set()
    if (this.#known.has(requestId)) return false
    this.#known.add(requestId)
    if (this.#known.size > REQUEST_IDS_MAX) this.#known.delete(this.#known.keys().next().value!)
    return true
  }
}

const REQUEST_IDS_MAX = 64
