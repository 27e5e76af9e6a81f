import { Meter, readProcesses } from './metering/index.ts'
import type { Unit } from './unit.ts'

/** The share of one CPU that metering may use. Sampling 1,000 processes takes 20 ms. */
const SAMPLE_SHARE_MAX = 0.01
/** The elements of a larger array skip their first sample, so that very short ones cost none. */
const EAGER_ELEMENTS_MAX = 1_000

/** Samples the resource usage of running units, within a CPU budget. */
export class UsageSampler {
  readonly #seen = new WeakSet<Unit>()
  #nextSampleMs = 0

  /** Samples all units that are due, reading the process table once. */
  sample(units: Iterable<Unit>, ageMsMax?: number): void {
    const nowMs = performance.now()
    if (nowMs < this.#nextSampleMs) return
    const running = [...units].filter(({ state, runner }) => state === 'running' && !runner?.isFresh)
    for (const unit of running) {
      const isEager = ageMsMax !== undefined || (unit.order.array?.count ?? 0) <= EAGER_ELEMENTS_MAX
      if (isEager || this.#seen.has(unit)) unit.meter ??= meterOf(unit)
      else this.#seen.add(unit)
    }
    const due = running.filter(({ meter }) => meter?.isDue(nowMs, ageMsMax))
    if (due.length === 0) return
    const before = process.cpuUsage()
    const table = readProcesses()
    // The shim of a finished unit may already be running another unit.
    for (const unit of due) if (unit.directory!.readExit() === undefined) unit.meter!.sample(table, nowMs)
    const { user, system } = process.cpuUsage(before)
    this.#nextSampleMs = nowMs + (user + system) / 1_000 / SAMPLE_SHARE_MAX
  }
}

/** Creates a unit's meter. Returns undefined until its shim has started. */
function meterOf({ directory, order }: Unit): Meter | undefined {
  const shim = directory!.shim
  return shim && new Meter(shim, { isShim: !order.attached, earlier: directory!.readEarlierUsage() })
}
