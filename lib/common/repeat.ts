const TICK_MS = 1_000

/**
 * Calls `run` every `intervalMs`, which is rounded to whole seconds, without keeping the process alive. All such timers
 * fire on the same ticks, because waking an idle process costs more than most periodic checks do.
 */
export function repeat(run: () => void, intervalMs: number): Repeating {
  let timer: NodeJS.Timeout
  const schedule = (): void => {
    timer = setTimeout(fire, alignToTick(Math.max(intervalMs, TICK_MS))).unref()
  }
  const fire = (): void => {
    schedule()
    run()
  }
  schedule()
  return { stop: () => clearTimeout(timer) }
}

/** Returns the nearest delay that ends on a tick of `repeat`. A delay of under a second stays as it is. */
export function alignToTick(delayMs: number): number {
  const nowMs = performance.now()
  return delayMs < TICK_MS ? delayMs : Math.ceil(Math.round((nowMs + delayMs) / TICK_MS) * TICK_MS - nowMs)
}

export interface Repeating {
  stop(): void
}
