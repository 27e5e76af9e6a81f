import type { Simulation } from '../../engine/index.ts'
import { mean, quantile, variation } from '../../metrics/index.ts'
import type { DiscoveryGrid } from '../grids/discovery-grid.ts'
import type { QueryGrid } from '../grids/query-grid.ts'
import { summariseQueries, type QueryRunner } from './query-runner.ts'
import type { Section } from '../scenario.ts'
import { Series } from './series.ts'
import { TrafficGauge } from './traffic.ts'

/** Measures resource selection: the cost and quality of queries, and the traffic and state needed to serve them. */
export class SelectionMetrics {
  readonly #grid: QueryGrid
  readonly #queries: QueryRunner
  readonly #gauge: Pick<TrafficGauge, 'take'>
  /** The measurements taken at the end of each cycle. */
  readonly #cycles: Readonly<Record<string, number>>[] = []

  constructor(grid: QueryGrid, queries: QueryRunner, gauge: Pick<TrafficGauge, 'take'>) {
    this.#grid = grid
    this.#queries = queries
    this.#gauge = gauge
  }

  /** Records a cycle. Call it at the cycle's end. `more` has values for further series. */
  measure(more: Readonly<Record<string, number>> = {}): void {
    const { upCount } = this.#grid
    const bytesPerNode = upCount === 0 ? 0 : this.#gauge.take() / upCount
    const states = this.#grid.storedCounts()
    this.#cycles.push({
      up: upCount,
      bytesPerNodePerCycle: bytesPerNode,
      stateDescriptorsP50: quantile(states, 0.5),
      stateDescriptorsMax: quantile(states, 1),
      ...more,
    })
  }

  /** The report section. Read it after all queries have finished. */
  get section(): Section {
    const states = this.#grid.storedCounts()
    return {
      ...summariseQueries(this.#queries.outcomes),
      ...this.#reachable(),
      askersLost: this.#queries.lostCount,
      bytesPerNodePerCycle: mean(this.#cycles.map((cycle) => cycle['bytesPerNodePerCycle']!)),
      stateDescriptors: { p50: quantile(states, 0.5), max: quantile(states, 1) },
      series: this.#series(),
    }
  }

  #reachable(): Section {
    const { reachableOutcomes } = this.#queries
    if (reachableOutcomes === undefined) return {}
    const { recall, satisfied } = summariseQueries(reachableOutcomes)
    const cutOff = this.#grid.up.filter((index) => this.#grid.isCutOff(index)).length
    return { cutOff, recallUnlessCutOff: recall, satisfiedUnlessCutOff: satisfied }
  }

  /** Builds the series, attributing each query to the cycle in which it started. */
  #series(): Section['series'] {
    const series = new Series()
    for (const [at, seen] of this.#cycles.entries()) {
      const outcomes = this.#queries.outcomes.filter(({ cycle }) => cycle === at + 1)
      const { contacts, roundTrips, recall, recallSettled, satisfied, wrong } = summariseQueries(outcomes)
      const ifAsked = (metric: number): number | null => (outcomes.length === 0 ? null : metric)
      series.add(at + 1, {
        ...seen,
        queries: outcomes.length,
        contactsMean: ifAsked(contacts.mean),
        contactsP50: ifAsked(contacts.p50),
        contactsP99: ifAsked(contacts.p99),
        roundTripsP50: ifAsked(roundTrips.p50),
        roundTripsP99: ifAsked(roundTrips.p99),
        recall,
        recallSettled,
        satisfied,
        wrong,
      })
    }
    return series.document
  }
}

/** Adds the measurements that only roost has: its layout, and how evenly it spreads queries. */
export class CellSelectionMetrics extends SelectionMetrics {
  readonly #grid: DiscoveryGrid
  /** The requests that each node had answered when measuring began, by index. */
  readonly #answeredBefore = new Map<number, number>()
  readonly #gauge: TrafficGauge
  /** The squared margin of error of each cycle's traffic per node. */
  readonly #errorSquares: number[] = []

  constructor(simulation: Simulation, grid: DiscoveryGrid, queries: QueryRunner) {
    const gauge = new TrafficGauge(simulation, 'selection')
    super(grid, queries, gauge)
    this.#gauge = gauge
    this.#grid = grid
    for (const index of grid.up) this.#answeredBefore.set(index, answeredBy(grid, index))
  }

  override measure(): void {
    const error = this.#gauge.takeError() / Math.max(1, this.#grid.upCount)
    this.#errorSquares.push(error ** 2)
    super.measure({ bytesPerNodePerCycleError: error, loadCv: variation(this.#loads()) })
  }

  override get section(): Section {
    const loads = this.#loads()
    return {
      ...super.section,
      bytesPerNodePerCycleError: Math.sqrt(mean(this.#errorSquares) / Math.max(1, this.#errorSquares.length)),
      loadCv: variation(loads),
      loadCvChance: mean(loads) === 0 ? 0 : 1 / Math.sqrt(mean(loads)),
      groupings: this.#groupings(),
    }
  }

  /** Returns the number of requests that each live node has answered since measuring began. */
  #loads(): number[] {
    return this.#grid.up.map((index) => answeredBy(this.#grid, index) - (this.#answeredBefore.get(index) ?? 0))
  }

  #groupings(): string {
    const [first] = this.#grid.up
    if (first === undefined) return ''
    const { groupings } = this.#grid.discoveryAt(first).selectionState
    return groupings.map((attributes) => attributes.join('+')).join(' ')
  }
}

function answeredBy(grid: DiscoveryGrid, index: number): number {
  return grid.discoveryAt(index).selectionState.answeredCount
}
