import type { Discovery } from '../../../overlay/discovery/index.ts'
import type { PeerId } from '../../../overlay/env/index.ts'
import type { Simulation } from '../../engine/index.ts'
import { divide, quantile } from '../../metrics/index.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import type { DiscoveryGrid } from '../grids/discovery-grid.ts'
import type { Section } from '../scenario.ts'
import { Series } from './series.ts'
import { TrafficGauge } from './traffic.ts'

/** The limit on nodes whose failure detectors are observed. Larger grids are sampled evenly. */
const WATCHER_COUNT_MAX = 5_000

/** Measures membership: each observer's failure detection time, and the number of false positives. */
export class MembershipMetrics {
  readonly series = new Series()
  readonly #simulation: Simulation
  readonly #stride: number
  #grid: DiscoveryGrid | undefined
  #gauge: TrafficGauge | undefined
  #lastFailureMs = Infinity
  readonly #detectMs: number[] = []
  #cycleDetectMs: number[] = []
  #falseCount = 0
  #cycleFalseCount = 0
  #bytes = 0
  #errorBytes = 0
  #nodeSeconds = 0

  constructor(simulation: Simulation, nodesCount: number) {
    this.#simulation = simulation
    this.#stride = Math.ceil(nodesCount / WATCHER_COUNT_MAX)
  }

  /** Observes a node's failure detector. Call it at every start. */
  watch(index: number, discovery: Discovery): void {
    if (index % this.#stride !== 0) return
    discovery.watch(({ id, state }) => {
      if (state === 'dead') this.#observe(id)
    })
  }

  /** Starts collecting membership metrics for a grid. Failures after `lastFailureMs` appear only in the series. */
  begin(grid: DiscoveryGrid, lastFailureMs = Infinity): void {
    this.#lastFailureMs = lastFailureMs
    this.#grid = grid
    this.#gauge = new TrafficGauge(this.#simulation, 'membership')
  }

  /** Records a cycle, numbered from 1. Call it at the cycle's end. */
  measure(cycle: number): void {
    const bytes = this.#gauge!.take()
    const nodeSeconds = (this.#grid!.upCount * CYCLE_MS) / 1_000
    const errorBytes = this.#gauge!.takeError()
    this.#errorBytes = Math.hypot(this.#errorBytes, errorBytes)
    this.#bytes += bytes
    this.#nodeSeconds += nodeSeconds
    this.series.add(cycle, {
      up: this.#grid!.upCount,
      detectMsP50: quantileOf(this.#cycleDetectMs, 0.5),
      detectMsP99: quantileOf(this.#cycleDetectMs, 0.99),
      detections: this.#cycleDetectMs.length,
      falsePositives: this.#cycleFalseCount,
      bytesPerNodePerSecond: nodeSeconds === 0 ? 0 : bytes / nodeSeconds,
      bytesPerNodePerSecondError: nodeSeconds === 0 ? 0 : errorBytes / nodeSeconds,
    })
    this.#cycleDetectMs = []
    this.#cycleFalseCount = 0
  }

  get section(): Section {
    const undetected = this.#countUndetected()
    return {
      detections: this.#detectMs.length,
      undetected,
      undetectedShare: divide(undetected, undetected + this.#detectMs.length),
      detectMs: { p50: quantileOf(this.#detectMs, 0.5), p99: quantileOf(this.#detectMs, 0.99) },
      falsePositives: this.#falseCount,
      bytesPerNodePerSecond: this.#nodeSeconds === 0 ? 0 : this.#bytes / this.#nodeSeconds,
      bytesPerNodePerSecondError: this.#nodeSeconds === 0 ? 0 : this.#errorBytes / this.#nodeSeconds,
      series: this.series.document,
    }
  }

  /** Counts the detections that are still due: the dead nodes that each live observer lists as alive or suspect. */
  #countUndetected(): number {
    const grid = this.#grid
    if (grid === undefined || grid.upCount === grid.nodesCount) return 0
    let count = 0
    for (const index of grid.up) {
      if (index % this.#stride !== 0) continue
      for (const { id, state } of grid.discoveryAt(index).list()) {
        const member = grid.indexOf(id)
        const isDue = member >= 0 && !grid.isUp(member) && grid.sinceMs(member) <= this.#lastFailureMs
        if (isDue && (state === 'alive' || state === 'suspect')) count++
      }
    }
    return count
  }

  #observe(id: PeerId): void {
    const grid = this.#grid
    if (grid === undefined) return
    const index = grid.indexOf(id)
    if (grid.isUp(index)) {
      this.#falseCount++
      this.#cycleFalseCount++
    } else {
      const tookMs = this.#simulation.nowMs - grid.sinceMs(index)
      if (grid.sinceMs(index) <= this.#lastFailureMs) this.#detectMs.push(tookMs)
      this.#cycleDetectMs.push(tookMs)
    }
  }
}

/** Returns a quantile, or null if there are no values. */
function quantileOf(values: readonly number[], share: number): number | null {
  return values.length === 0 ? null : quantile(values, share)
}
