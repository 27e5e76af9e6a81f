const TICK_MS = 1_000

/**
 * Calls `run` every `intervalMs`, which is rounded to whole seconds, without keeping the process alive. All such timers
 * fire on the same ticks, because waking an idle process costs more than most periodic checks do.
 */
export function repeat(run: () => void, intervalMs: number): Repeating {
  let timer: NodeJS.Timeout
  const schedule = (): void => {
    const nowMs = performance.now()
    const dueMs = Math.round((nowMs + Math.max(intervalMs, TICK_MS)) / TICK_MS) * TICK_MS
    timer = setTimeout(fire, Math.ceil(dueMs - nowMs)).unref()
  }
  const fire = (): void => {
    schedule()
    run()
  }
  schedule()
  return { stop: () => clearTimeout(timer) }
}

export interface Repeating {
  stop(): void
}
