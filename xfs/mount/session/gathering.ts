/** How long deferred work waits for company. A commit or upload costs several times as much as a file in it. */
const GATHER_MS = 200
const GATHERED_COUNT_MAX = 256

/** Holds back background work, and then starts it all at once and in order, so that it forms large batches. */
export class Gathering {
  readonly #held: (() => void)[] = []
  #timer: NodeJS.Timeout | undefined

  hold<Result>(start: () => Promise<Result>): Promise<Result> {
    this.#timer ??= setTimeout(() => this.release(), GATHER_MS)
    return new Promise((resolve) => {
      if (this.#held.push(() => resolve(start())) >= GATHERED_COUNT_MAX) this.release()
    })
  }

  /** Starts the work now, because something is waiting for it. */
  release(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    for (const start of this.#held.splice(0)) start()
  }
}
