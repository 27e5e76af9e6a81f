// Many nodes on one thread would see each other's work as delay, and declare each other dead. These clocks run at full
// speed while the thread is idle and slower while it works, so the nodes seem to have more processors.
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import promisedTimers from 'node:timers/promises'

const RESOLUTION_MS = 2

/** Replaces this process's clocks and timers, so that working time counts only `1 / factor`. Returns a function that stops them. */
export function discountBusyTime(factor: number): () => void {
  const realNow = performance.now.bind(performance)
  const { setInterval: realRepeat, clearTimeout: realClear } = globalThis
  const { nodeTiming } = performance
  const now = (): number => {
    const { idleTime } = nodeTiming
    return idleTime + (realNow() - idleTime) / factor
  }

  /** The pending timers, by the tick at which they are due. */
  const wheel = new Map<number, Set<Timer>>()
  let lastTick = Math.floor(now() / RESOLUTION_MS)
  const ticker = realRepeat(() => {
    for (const untilTick = Math.floor(now() / RESOLUTION_MS); lastTick < untilTick;) {
      for (const timer of wheel.get(++lastTick) ?? []) timer.fire()
      wheel.delete(lastTick)
    }
  }, RESOLUTION_MS)

  class Timer {
    #tick = 0
    readonly #run: () => void
    readonly #delayMs: number
    readonly #repeats: boolean

    constructor(run: () => void, delayMs: number, repeats: boolean) {
      this.#run = run
      this.#delayMs = delayMs
      this.#repeats = repeats
      this.refresh()
    }

    refresh(): this {
      this.clear()
      this.#tick = Math.max(lastTick + 1, Math.ceil((now() + this.#delayMs) / RESOLUTION_MS))
      wheel.set(this.#tick, (wheel.get(this.#tick) ?? new Set()).add(this))
      return this
    }

    unref(): this {
      return this
    }

    clear(): void {
      wheel.get(this.#tick)?.delete(this)
    }

    fire(): void {
      if (this.#repeats) this.refresh()
      this.#run()
    }
  }

  const starter =
    (repeats: boolean) =>
    (run: (...args: unknown[]) => void, delayMs = 0, ...args: unknown[]): Timer =>
      new Timer(() => run(...args), delayMs, repeats)
  const clear = (timer?: Timer | NodeJS.Timeout): void => (timer instanceof Timer ? timer.clear() : realClear(timer))
  const wallOffsetMs = Date.now() - now()
  Object.assign(globalThis, {
    setTimeout: starter(false),
    setInterval: starter(true),
    clearTimeout: clear,
    clearInterval: clear,
  })
  Object.assign(promisedTimers, {
    setTimeout: (delayMs: number) => new Promise<void>((resolve) => new Timer(resolve, delayMs, false)),
  })
  performance.now = now
  Date.now = () => Math.floor(wallOffsetMs + now())
  os.uptime = () => now() / 1_000
  AbortSignal.timeout = (delayMs) => {
    const controller = new AbortController()
    new Timer(() => controller.abort(new DOMException('timed out', 'TimeoutError')), delayMs, false)
    return controller.signal
  }
  syncBuiltinESMExports()
  return () => realClear(ticker)
}
