import type { Runtime } from '../../../overlay/index.ts'
import type { MaintenanceWindow } from '../ports/index.ts'
import { openFrom, type Closure, type Limited } from '../scheduling/index.ts'
import type { Span } from '../jobspec/index.ts'
import { closingText } from '../why/index.ts'

/**
 * Applies maintenance windows to scheduling. During a window the node *drains*: it starts and queues nothing, but
 * running units continue. Before a window it starts only units that will end in time, assuming `UNLIMITED_MS` for those
 * without a limit.
 */
export class Maintenance {
  readonly #runtime: Pick<Runtime, 'nowMs' | 'wallMs'>
  readonly #windows: () => readonly MaintenanceWindow[]

  constructor(runtime: Pick<Runtime, 'nowMs' | 'wallMs'>, windows: () => readonly MaintenanceWindow[] = () => []) {
    this.#runtime = runtime
    this.#windows = windows
  }

  get isOn(): boolean {
    const { nowMs, ahead } = this.#look()
    return isOn(ahead[0], nowMs)
  }

  /** The reason why units must migrate away, if they must. */
  get movesOut(): string | undefined {
    const { nowMs, ahead } = this.#look()
    const window = ahead.find((one) => isOn(one, nowMs) && one.movesOut)
    return window && `its node is draining: ${window.reason}`
  }

  /** The time until the next maintenance window. */
  get freeMs(): number {
    const { nowMs, ahead } = this.#look()
    return Math.max(0, (ahead[0]?.fromMs ?? Infinity) - nowMs)
  }

  /** Current and future windows, ordered by start. */
  get closures(): readonly Closure[] {
    return this.#look().ahead
  }

  /** Returns why maintenance prevents this unit from starting now, if it does. */
  startBlocker(unit: Limited): string | undefined {
    const { nowMs, ahead } = this.#look()
    return openFrom(unit, nowMs, ahead) > nowMs ? describeClosure(unit, ahead[0]!, nowMs) : undefined
  }

  /** Returns why this unit should not even queue here, if it should not. */
  queueBlocker(unit: Limited): string | undefined {
    const { nowMs, ahead } = this.#look()
    const isWaitFutile = isOn(ahead[0], nowMs) || openFrom(unit, nowMs, ahead) === Infinity
    return isWaitFutile ? describeClosure(unit, ahead[0]!, nowMs) : undefined
  }

  /** Returns the reason for a window that overlaps this period, if any. */
  closedDuring({ fromMs, untilMs }: Span): string | undefined {
    const { wallMs } = this.#runtime
    const isSelected = (window: MaintenanceWindow): boolean =>
      window.fromMs < untilMs && (window.untilMs ?? Infinity) > Math.max(fromMs, wallMs)
    const window = this.#windows().find(isSelected)
    return window && `draining: ${window.reason}`
  }

  /** Returns the unfinished windows in monotonic time, from a single reading of the clocks. */
  #look(): { readonly nowMs: number; readonly ahead: readonly Ahead[] } {
    const { nowMs, wallMs } = this.#runtime
    const ahead = this.#windows().map(({ fromMs, untilMs = Infinity, reason, movesOut = false }) => ({
      fromMs: nowMs + fromMs - wallMs,
      untilMs: nowMs + untilMs - wallMs,
      reason,
      movesOut,
    }))
    return {
      nowMs,
      ahead: ahead.filter(({ untilMs }) => nowMs < untilMs).toSorted((one, other) => one.fromMs - other.fromMs),
    }
  }
}

interface Ahead extends Closure {
  readonly reason: string
  readonly movesOut: boolean
}

function isOn(first: Closure | undefined, nowMs: number): boolean {
  return first !== undefined && first.fromMs <= nowMs
}

/** Describes the next window, which is always the one that blocks a unit. */
function describeClosure({ limitMs }: Limited, first: Ahead, nowMs: number): string {
  if (isOn(first, nowMs)) return `draining: ${first.reason}`
  return closingText(first.fromMs - nowMs, limitMs)
}
