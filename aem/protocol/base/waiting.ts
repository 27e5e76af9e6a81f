/** Sleeps as `CallEnv` does: rejects when the protocol is stopped. */
export type Sleep = (delayMs: number, woken?: Promise<void>) => Promise<void>

/** Something to wait for that may be called early. One waits at a time; a poke that finds nobody waiting is kept for the next. */
export class Waker {
  readonly #sleep: Sleep
  #isPoked = false
  #wake: (() => void) | undefined

  constructor(sleep: Sleep) {
    this.#sleep = sleep
  }

  poke(): void {
    this.#isPoked = true
    this.#wake?.()
  }

  /** Until somebody poked, or the time is over where there is one. */
  async wait(delayMs?: number): Promise<void> {
    if (!this.#isPoked) {
      const poked = new Promise<void>((resolve) => (this.#wake = resolve))
      await (delayMs === undefined ? poked : Promise.race([poked, this.#sleep(delayMs, poked)]))
    }
    this.#isPoked = false
    this.#wake = undefined
  }

  /** The same without a time, for many who wait for long: it holds no suspended function. `act` must not throw. */
  whenPoked(act: () => void): void {
    this.#wake = (): void => {
      this.#wake = undefined
      void this.wait().then(act)
    }
    if (this.#isPoked) this.#wake()
  }
}

/** What was asked for lately, by names that come once: a request may arrive twice, within moments. */
export class Wishes {
  /** Most jobs are never asked for anything. */
  #known: Set<string> | undefined

  /** Whether it comes for the first time. */
  isNew(wish: string): boolean {
    this.#known ??= new Set()
    if (this.#known.has(wish)) return false
    this.#known.add(wish)
    if (this.#known.size > WISHES_KEPT_MAX) this.#known.delete(this.#known.keys().next().value!)
    return true
  }
}

const WISHES_KEPT_MAX = 64
