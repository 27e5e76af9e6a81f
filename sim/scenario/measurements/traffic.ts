import type { Simulation } from '../../engine/index.ts'

/** Measures the bytes that one protocol sends between readings. */
export class TrafficGauge {
  readonly #simulation: Simulation
  readonly #name: string
  #sinceBytes: number

  /** `name` is the NAME in the protocol id `/roost/NAME/1`. */
  constructor(simulation: Simulation, name: string) {
    this.#simulation = simulation
    this.#name = name
    this.#sinceBytes = this.#bytes()
  }

  /**
   * Returns the bytes sent since the last call. The total is an estimate and can fall, in which case this returns 0.
   */
  take(): number {
    const bytes = this.#bytes()
    const taken = Math.max(0, bytes - this.#sinceBytes)
    this.#sinceBytes = bytes
    return taken
  }

  #bytes(): number {
    let bytes = 0
    for (const [wire, traffic] of this.#simulation.traffic())
      if (wire.startsWith(`/roost/${this.#name}/`)) bytes += traffic.bytes
    return bytes
  }
}
