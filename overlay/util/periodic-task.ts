/**
 * Background work has no caller to see it fail. A periodic task therefore has a name, logs its errors, and keeps its
 * last success and last error in `Runtime.tasks`, where `roost doctor` finds them. Garage's workers are the model.
 */

import type { Log, Runtime, TaskStatus } from '../env/index.ts'
import { asRoostError } from '../error/index.ts'
import { backoffMs } from './backoff.ts'

/** After failures, a frequent task slows down to this interval. A rare one starts from it and slows down to its own. */
const RETRY_MS = 60_000
/** A task keeps failing once both are reached. An election or a peer's restart takes less time. */
const PERSISTENT = { failuresCount: 3, forMs: 120_000 } as const

export interface TaskEnv {
  readonly runtime: Pick<Runtime, 'nowMs' | 'wallMs' | 'tasks'>
  readonly log: Pick<Log, 'debug' | 'warn'>
  /** Rejects only when the node stops, which ends the task. */
  sleep(delayMs: number): Promise<void>
}

export interface TaskOptions extends Pick<TaskStatus, 'name' | 'about'> {
  /** The pause between rounds. A function is asked before each pause. */
  readonly intervalMs: number | (() => number)
  /** The pause before the first round, which with 0 starts synchronously. Default: the interval. */
  readonly firstDelayMs?: number
  /** Turns off backoff, for a task that paces its own retries or on which a failover waits. */
  readonly keepsPace?: boolean
  /** Logs errors at debug level, for a task that fails whenever its peers are away. */
  readonly isQuiet?: boolean
  /** Is asked before each round. The task ends once it returns false. */
  readonly isWanted?: () => boolean
}

/** Counts the round as failed, but lets it go on to its other items. `item` names the one that failed. */
export type ReportFailure = (thrown: unknown, item?: string) => void

/** Does one round of work. Returns 'idle' if nothing was due, which is neither a success nor a failure. */
export type TaskRound = (fail: ReportFailure) => Promise<void | 'idle'> | void | 'idle'

/** Runs rounds, one at a time, until the node stops or the task is no longer wanted. A failed round never ends it. */
export async function runTask(env: TaskEnv, options: TaskOptions, round: TaskRound): Promise<void> {
  const task = new Task(env, options)
  env.runtime.tasks?.add(task.status)
  try {
    if (options.firstDelayMs === 0) await task.run(round)
    for (let delayMs = options.firstDelayMs || task.nextDelayMs(); ; delayMs = task.nextDelayMs()) {
      try {
        await env.sleep(delayMs)
      } catch {
        return // The node is stopping.
      }
      if (!task.isWanted) return
      await task.run(round)
    }
  } finally {
    env.runtime.tasks?.delete(task.status)
  }
}

class Task {
  readonly status: TaskStatus
  readonly #env: TaskEnv
  readonly #options: TaskOptions
  #failingSinceMs = 0

  constructor(env: TaskEnv, options: TaskOptions) {
    this.#env = env
    this.#options = options
    this.status = { name: options.name, about: options.about, isRunning: false, failuresCount: 0, keepsFailing: false }
  }

  get isWanted(): boolean {
    return this.#options.isWanted?.() ?? true
  }

  nextDelayMs(): number {
    const { intervalMs, keepsPace } = this.#options
    const { failuresCount } = this.status
    const usualMs = typeof intervalMs === 'number' ? intervalMs : intervalMs()
    if (failuresCount === 0 || keepsPace) return usualMs
    return backoffMs(failuresCount - 1, Math.min(usualMs, RETRY_MS), Math.max(usualMs, RETRY_MS))
  }

  async run(round: TaskRound): Promise<void> {
    let hasFailed = false
    const fail: ReportFailure = (thrown, item) => {
      // Stopping interrupts the round that is under way.
      if (!this.isWanted || asRoostError(thrown).code === 'CANCELLED') return
      if (!hasFailed) this.#countFailure()
      hasFailed = true
      this.#report(thrown, item)
    }
    this.status.isRunning = true
    try {
      const outcome = await round(fail)
      if (outcome !== 'idle' && !hasFailed) this.#countSuccess()
    } catch (thrown) {
      fail(thrown)
    }
    this.status.isRunning = false
  }

  #countSuccess(): void {
    this.status.failuresCount = 0
    this.status.keepsFailing = false
    this.status.lastSuccessAtMs = this.#env.runtime.wallMs
  }

  #countFailure(): void {
    const { status } = this
    const { nowMs } = this.#env.runtime
    if (status.failuresCount === 0) this.#failingSinceMs = nowMs
    status.failuresCount++
    status.keepsFailing =
      status.failuresCount >= PERSISTENT.failuresCount && nowMs - this.#failingSinceMs >= PERSISTENT.forMs
  }

  #report(thrown: unknown, item: string | undefined): void {
    const { runtime, log } = this.#env
    const { name: task, about, failuresCount } = this.status
    const error = asRoostError(thrown)
    const message = item === undefined ? error.message : `${item}: ${error.message}`
    this.status.lastError = { atMs: runtime.wallMs, code: error.code, message }
    log[this.#options.isQuiet ? 'debug' : 'warn'](
      { task, about, item, failuresCount, error },
      'periodic task failed; will retry',
    )
  }
}
