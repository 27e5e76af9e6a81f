import { runTask, type TaskEnv, type TaskOptions, type TaskRound } from '../../overlay/index.ts'
import { setBackgroundTimeout } from './timers.ts'

const TICK_MS = 1_000

export type TaskHost = Omit<TaskEnv, 'sleep'>

/** Runs a periodic task on the ticks of `repeat`; see `runTask`. Stopping does not wait for a round that is under way. */
export function startTask(
  { runtime, log }: TaskHost,
  options: Omit<TaskOptions, 'isWanted'>,
  round: TaskRound,
): Repeating {
  let isStopped = false
  let timer: NodeJS.Timeout | undefined
  let wake: (() => void) | undefined
  const sleep = (delayMs: number): Promise<void> =>
    new Promise((resolve) => {
      wake = resolve
      if (isStopped) resolve()
      else timer = setBackgroundTimeout(resolve, alignToTick(delayMs))
    })
  void runTask({ runtime, log, sleep }, { ...options, isWanted: () => !isStopped }, round)
  return {
    stop() {
      isStopped = true
      clearTimeout(timer)
      wake?.()
    },
  }
}

/**
 * Calls `run` every `intervalMs`, which is rounded to whole seconds, without keeping the process alive. All such timers
 * fire on the same ticks, because waking an idle process costs more than most periodic checks do. For work that can
 * fail, use `startTask`.
 */
export function repeat(run: () => void, intervalMs: number): Repeating {
  let timer: NodeJS.Timeout
  const schedule = (): void => {
    timer = setBackgroundTimeout(fire, alignToTick(Math.max(intervalMs, TICK_MS)))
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
