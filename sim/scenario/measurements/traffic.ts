import type { Simulation } from '../../engine/index.ts'

/** The half-width of a 95% confidence interval, in standard deviations. */
const CRITICAL_Z = 1.96

/** Measures the bytes that one protocol sends between readings. */
export class TrafficGauge {
  readonly #simulation: Simulation
  readonly #name: string
  #sinceBytes: number
  #sinceVariance: number

  /** `name` is the NAME in the protocol id `/roost/NAME/1`. */
  constructor(simulation: Simulation, name: string) {
    this.#simulation = simulation
    this.#name = name
    this.#sinceBytes = this.#total('bytes')
    this.#sinceVariance = this.#total('variance')
  }

  /**
   * Returns the bytes sent since the last call. The total is an estimate and can fall, in which case this returns 0.
   */
  take(): number {
    const taken = Math.max(0, this.#total('bytes') - this.#sinceBytes)
    this.#sinceBytes += taken
    return taken
  }

  /** Returns the 95% margin of error of the bytes sent since the last call. */
  takeError(): number {
    const before = this.#sinceVariance
    this.#sinceVariance = this.#total('variance')
    return CRITICAL_Z * Math.sqrt(this.#sinceVariance - before)
  }

  #total(field: 'bytes' | 'variance'): number {
    let total = 0
    for (const [wire, traffic] of this.#simulation.traffic())
      if (wire.startsWith(`/roost/${this.#name}/`)) total += traffic[field]
    return total
  }
}
