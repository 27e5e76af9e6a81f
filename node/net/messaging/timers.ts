import { afterTurn } from '../../../lib/common/index.ts'
import { steadyClock, type SteadyClock } from '../../clock/index.ts'

/** Longer delays overflow Node's timers, which then fire immediately. */
const TIMEOUT_MS_MAX = 2_147_483_647
/** The shortest delay for which one more millisecond does not matter. */
const SLACK_DELAY_MS_MIN = 200

/**
 * Calls `run` after at least `delayMs` of monotonic time, including suspend. Node's own timers can fire a fraction of a
 * millisecond early. A delay of 0 runs at the end of the current event loop turn. Returns a function that cancels the
 * timer.
 */
export type After = (delayMs: number, run: () => void) => () => void

/**
 * Creates timers that follow `clock`. Node's timers pause during suspend; these fire right after waking, in deadline
 * order.
 */
export function timersBy(clock: SteadyClock): After {
  /** The deadline of each pending timer, keyed by the function that reschedules it. */
  const pending = new Map<() => void, number>()
  let isListening = false
  const listen = (): void => {
    if (isListening) return
    isListening = true
    clock.onJump(() => {
      for (const [reschedule] of [...pending].toSorted(([, one], [, other]) => one - other)) reschedule()
    })
  }
  return (delayMs, run) => {
    if (delayMs <= 0) return afterTurn(run)
    const dueMs = clock.nowMs + delayMs
    // Firing early would wake the process twice.
    const slackMs = delayMs >= SLACK_DELAY_MS_MIN ? 1 : 0
    const wait = (): NodeJS.Timeout =>
      setTimeout(check, Math.min(TIMEOUT_MS_MAX, Math.max(1, Math.ceil(dueMs - clock.nowMs) + slackMs)))
    const check = (): void => {
      if (clock.nowMs < dueMs) {
        timeout = wait()
        return
      }
      pending.delete(reschedule)
      run()
    }
    const reschedule = (): void => {
      clearTimeout(timeout)
      timeout = wait()
    }
    let timeout = wait()
    pending.set(reschedule, dueMs)
    listen()
    return () => {
      pending.delete(reschedule)
      clearTimeout(timeout)
    }
  }
}

export const after = timersBy(steadyClock)
