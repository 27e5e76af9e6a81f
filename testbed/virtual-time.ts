/**
 * Puts a whole thread on virtual time. libp2p takes no clock as a parameter, so the global timers and clocks are
 * replaced. Install it before loading any module that uses them.
 */
import { syncBuiltinESMExports } from 'node:module'
import os from 'node:os'
import timers from 'node:timers/promises'

/** The Unix time at which virtual time starts: 2030-01-01T00:00Z. */
const WALL_START_MS = 1_893_456_000_000

export class VirtualTime {
  nowMs: number = 0
  /** The number of timers that have fired. */
  firedCount: number = 0
  /** The timers that are due in each millisecond, in the order in which they were set. */
  readonly #due = new Map<number, Set<Timer>>()
  readonly #setImmediate = setImmediate
  readonly #immediates = new Set<NodeJS.Immediate>()

  /** Advances the clock. Computing takes no time: all promises and immediates settle before the next millisecond. */
  async advance(ms: number): Promise<void> {
    await this.#settle()
    for (const untilMs = this.nowMs + ms; this.nowMs < untilMs;) {
      const due = this.#due.get(++this.nowMs)
      if (due === undefined) continue
      for (const timer of due) timer.fire()
      this.firedCount += due.size
      this.#due.delete(this.nowMs)
      await this.#settle()
    }
  }

  /** Adds a timer, and returns the set from which deleting it cancels it. */
  schedule(timer: Timer, delayMs: number): Set<Timer> {
    const atMs = this.nowMs + (delayMs >= 1 ? Math.ceil(delayMs) : 1)
    const due = this.#due.get(atMs) ?? new Set()
    this.#due.set(atMs, due)
    return due.add(timer)
  }

  install(): void {
    this.#installClocks()
    this.#installTimers()
    syncBuiltinESMExports()
  }

  async #settle(): Promise<void> {
    do await new Promise((resolve) => this.#setImmediate(resolve))
    while (this.#immediates.size > 0)
  }

  #installClocks(): void {
    const wallMs = (): number => WALL_START_MS + this.nowMs
    performance.now = () => this.nowMs
    os.uptime = () => this.nowMs / 1_000
    Date.now = wallMs
    globalThis.Date = new Proxy(Date, {
      construct: (target, args) => Reflect.construct(target, args.length > 0 ? args : [wallMs()]) as Date,
    })
  }

  #installTimers(): void {
    const start =
      (isRepeating: boolean) =>
      (run: (...args: unknown[]) => void, delayMs = 1, ...args: unknown[]): Timer =>
        new Timer(this, () => run(...args), delayMs, isRepeating)
    const cancel = (timer?: Timer): void => timer?.close()
    const cancelImmediate = clearImmediate
    Object.assign(globalThis, {
      setTimeout: start(false),
      setInterval: start(true),
      clearTimeout: cancel,
      clearInterval: cancel,
      setImmediate: (run: (...args: unknown[]) => void, ...args: unknown[]): NodeJS.Immediate => {
        const immediate = this.#setImmediate(() => {
          this.#immediates.delete(immediate)
          run(...args)
        })
        this.#immediates.add(immediate)
        return immediate
      },
      clearImmediate: (immediate: NodeJS.Immediate): void => {
        this.#immediates.delete(immediate)
        cancelImmediate(immediate)
      },
    })
    const timedOut = new DOMException('The operation was aborted due to timeout', 'TimeoutError')
    AbortSignal.timeout = (ms) => {
      const late = new AbortController()
      setTimeout(() => late.abort(timedOut), ms)
      return late.signal
    }
    timers.setTimeout = sleep
  }
}

/** The part of `NodeJS.Timeout` that roost and libp2p use. */
class Timer {
  readonly #time: VirtualTime
  readonly #run: () => void
  readonly #delayMs: number
  readonly #isRepeating: boolean
  #due: Set<Timer>

  constructor(time: VirtualTime, run: () => void, delayMs: number, isRepeating: boolean) {
    this.#time = time
    this.#run = run
    this.#delayMs = delayMs
    this.#isRepeating = isRepeating
    this.#due = time.schedule(this, delayMs)
  }

  fire(): void {
    if (this.#isRepeating) this.#due = this.#time.schedule(this, this.#delayMs)
    this.#run()
  }

  refresh(): this {
    this.close()
    this.#due = this.#time.schedule(this, this.#delayMs)
    return this
  }

  close(): void {
    this.#due.delete(this)
  }

  ref(): this {
    return this
  }

  unref(): this {
    return this
  }

  [Symbol.dispose](): void {
    this.close()
  }
}

function sleep<Value>(
  ms?: number,
  value?: Value,
  { signal }: { signal?: AbortSignal | undefined } = {},
): Promise<Value> {
  if (signal?.aborted) return Promise.reject(signal.reason)
  const { promise, resolve, reject } = Promise.withResolvers<Value>()
  const abort = (): void => reject(signal?.reason)
  signal?.addEventListener('abort', abort)
  setTimeout(() => resolve(value!), ms)
  return promise.finally(() => signal?.removeEventListener('abort', abort))
}
