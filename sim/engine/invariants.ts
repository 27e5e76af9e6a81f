import { TICKS_PER_MS } from './clock.ts'

/** Returns a description of the violation, or undefined if the invariant holds. */
export type Check = () => string | undefined

interface Invariant {
  readonly name: string
  readonly check: Check
  readonly everyTicks: number
  dueTicks: number
}

/**
 * The invariants of a run. Checks are not events, so they do not affect the trace. An invariant is checked either after
 * every event or, if it is expensive, once per period: after the period's first event or at the end of a run.
 */
export class Invariants {
  readonly #always: Invariant[] = []
  readonly #periodic: Invariant[] = []
  /** The time of the next periodic check. */
  dueTicks = Infinity

  add(name: string, check: Check, nowTicks: number, everyMs: number | undefined): void {
    if (everyMs === undefined) this.#always.push({ name, check, everyTicks: 0, dueTicks: 0 })
    else {
      const everyTicks = Math.max(1, Math.round(everyMs * TICKS_PER_MS))
      this.#periodic.push({ name, check, everyTicks, dueTicks: nowTicks + everyTicks })
      this.#schedule()
    }
  }

  get hasAlways(): boolean {
    return this.#always.length > 0
  }

  /** Runs the per-event checks and returns the first violation. */
  brokenNow(): Broken | undefined {
    return firstBroken(this.#always)
  }

  /** Runs the periodic checks that are due by `nowTicks` and returns the first violation. */
  brokenBy(nowTicks: number): Broken | undefined {
    const due = this.#periodic.filter((invariant) => invariant.dueTicks <= nowTicks)
    for (const invariant of due)
      invariant.dueTicks +=
        invariant.everyTicks * (1 + Math.floor((nowTicks - invariant.dueTicks) / invariant.everyTicks))
    this.#schedule()
    return firstBroken(due)
  }

  #schedule(): void {
    this.dueTicks = Infinity
    for (const { dueTicks } of this.#periodic) this.dueTicks = Math.min(this.dueTicks, dueTicks)
  }
}

export interface Broken {
  readonly invariant: string
  readonly reason: string
}

function firstBroken(invariants: readonly Invariant[]): Broken | undefined {
  for (const { name, check } of invariants) {
    const reason = check()
    if (reason !== undefined) return { invariant: name, reason }
  }
  return undefined
}
