import type { Simulation } from '../../engine/index.ts'
import { mean, quantile, variation } from '../../metrics/index.ts'
import type { DiscoveryGrid } from '../grids/discovery-grid.ts'
import { summariseQueries, type QueryRunner } from './query-runner.ts'
import type { Section } from '../scenario.ts'
import { Series } from './series.ts'
import { TrafficGauge } from './traffic.ts'

/** Measures resource selection: the cost and quality of queries, and the traffic and state needed to serve them. */
export class SelectionMetrics {
  readonly #grid: DiscoveryGrid
  readonly #queries: QueryRunner
  readonly #gauge: TrafficGauge
  /** The requests that each node had answered when measuring began, by index. */
  readonly #answeredBefore = new Map<number, number>()
  /** The measurements taken at the end of each cycle. */
  readonly #cycles: Readonly<Record<string, number>>[] = []

  constructor(simulation: Simulation, grid: DiscoveryGrid, queries: QueryRunner) {
    this.#grid = grid
    this.#queries = queries
    this.#gauge = new TrafficGauge(simulation, 'selection')
    for (const index of grid.up) this.#answeredBefore.set(index, answeredBy(grid, index))
  }

  /** Records a cycle. Call it at the cycle's end. */
  measure(): void {
    const { upCount } = this.#grid
    const bytesPerNode = upCount === 0 ? 0 : this.#gauge.take() / upCount
    const states = this.#states()
    this.#cycles.push({
      up: upCount,
      bytesPerNodePerCycle: bytesPerNode,
      stateDescriptorsP50: quantile(states, 0.5),
      stateDescriptorsMax: quantile(states, 1),
      loadCv: variation(this.#loads()),
    })
  }

  /** The report section. Read it after all queries have finished. */
  get section(): Section {
    const states = this.#states()
    const loads = this.#loads()
    return {
      ...summariseQueries(this.#queries.outcomes),
      askersLost: this.#queries.lostCount,
      bytesPerNodePerCycle: mean(this.#cycles.map((cycle) => cycle['bytesPerNodePerCycle']!)),
      stateDescriptors: { p50: quantile(states, 0.5), max: quantile(states, 1) },
      loadCv: variation(loads),
      loadCvChance: mean(loads) === 0 ? 0 : 1 / Math.sqrt(mean(loads)),
      groupings: this.#groupings(),
      series: this.#series(),
    }
  }

  /** Returns the number of requests that each live node has answered since measuring began. */
  #loads(): number[] {
    return this.#grid.up.map((index) => answeredBy(this.#grid, index) - (this.#answeredBefore.get(index) ?? 0))
  }

  #states(): number[] {
    return this.#grid.up.map((index) => this.#grid.discoveryAt(index).selectionState.descriptorCount)
  }

  #groupings(): string {
    const [first] = this.#grid.up
    if (first === undefined) return ''
    const { groupings } = this.#grid.discoveryAt(first).selectionState
    return groupings.map((attributes) => attributes.join('+')).join(' ')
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

function answeredBy(grid: DiscoveryGrid, index: number): number {
  return grid.discoveryAt(index).selectionState.answeredCount
}
