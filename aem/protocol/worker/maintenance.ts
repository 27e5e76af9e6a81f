import type { Runtime } from '../../../overlay/index.ts'
import type { MaintenanceWindow } from '../ports/index.ts'
import { openFrom, type Closure, type Limited } from '../scheduling/index.ts'
import type { Span } from '../spec/index.ts'
import { closingText } from '../why/index.ts'

/**
 * What maintenance means for units. While it is on, the node *drains*: it starts nothing, nobody waits there, and what runs goes on. Before that it
 * starts only what ends in time: by its limit, or, where it has none, as `UNLIMITED_MS` says.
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

  /** Why units are to leave the node, where they are. */
  get movesOut(): string | undefined {
    const { nowMs, ahead } = this.#look()
    const window = ahead.find((one) => isOn(one, nowMs) && one.movesOut)
    return window && `its node is draining: ${window.reason}`
  }

  /** How long what starts now may run. */
  get freeMs(): number {
    const { nowMs, ahead } = this.#look()
    return Math.max(0, (ahead[0]?.fromMs ?? Infinity) - nowMs)
  }

  /** In order of their beginnings. */
  get closures(): readonly Closure[] {
    return this.#look().ahead
  }

  /** Why such a unit may not start now. */
  startBlocker(unit: Limited): string | undefined {
    const { nowMs, ahead } = this.#look()
    return openFrom(unit, nowMs, ahead) > nowMs ? describeClosure(unit, ahead[0]!, nowMs) : undefined
  }

  /** Why such a unit may not even wait: it had better look elsewhere. */
  queueBlocker(unit: Limited): string | undefined {
    const { nowMs, ahead } = this.#look()
    const isVain = isOn(ahead[0], nowMs) || openFrom(unit, nowMs, ahead) === Infinity
    return isVain ? describeClosure(unit, ahead[0]!, nowMs) : undefined
  }

  /** Why the node is not there for all of that time. */
  closedDuring({ fromMs, untilMs }: Span): string | undefined {
    const { wallMs } = this.#runtime
    const isSelected = (window: MaintenanceWindow): boolean =>
      window.fromMs < untilMs && (window.untilMs ?? Infinity) > Math.max(fromMs, wallMs)
    const window = this.#windows().find(isSelected)
    return window && `draining: ${window.reason}`
  }

  /** What is not over, by one look at clocks that go on. */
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

/** What keeps a unit from starting now is always the first that is ahead. */
function describeClosure({ limitMs }: Limited, first: Ahead, nowMs: number): string {
  if (isOn(first, nowMs)) return `draining: ${first.reason}`
  return closingText(first.fromMs - nowMs, limitMs)
}
