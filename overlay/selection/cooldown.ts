/** A cooldown in cycles. Its length doubles if the action is undone while it is running. */
export class Cooldown {
  readonly #leastCycles: number
  #cycles: number
  #endCycle = Number.NEGATIVE_INFINITY
  #wasUndone = false

  constructor(cycles: number) {
    this.#leastCycles = cycles
    this.#cycles = cycles
  }

  isOn(cycle: number): boolean {
    return cycle < this.#endCycle
  }

  begin(cycle: number): void {
    if (!this.#wasUndone) this.#cycles = this.#leastCycles
    this.#wasUndone = false
    this.#endCycle = cycle + this.#cycles
  }

  undo(cycle: number): void {
    if (!this.isOn(cycle) || this.#wasUndone) return
    this.#wasUndone = true
    this.#cycles = Math.min(this.#cycles * 2, COOLDOWN_CYCLES_MAX)
    this.#endCycle = cycle + this.#cycles
  }
}

/** The longest cooldown, about 1.5 hours. */
const COOLDOWN_CYCLES_MAX = 1_024
