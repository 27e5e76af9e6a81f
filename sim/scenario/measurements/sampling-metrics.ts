import { type AttackedViews, graphOf, measureShape, measureViews } from '../../metrics/index.ts'
import type { Section, ScenarioContext } from '../scenario.ts'
import { Series } from './series.ts'

/** How many times per run a large grid's clustering and path length are measured. Each costs about one cycle. */
const SHAPE_COUNT = 10
/** Up to this many nodes, clustering and path length are measured every cycle. */
const SHAPE_NODES_MAX = 2_000

/** Measures the graph of peer sampling views, per cycle and at the end. */
export class SamplingMetrics {
  readonly series = new Series()
  readonly #context: ScenarioContext
  readonly #views: () => AttackedViews
  readonly #cycles: number

  constructor(context: ScenarioContext, views: () => AttackedViews) {
    this.#context = context
    this.#views = views
    this.#cycles = context.settings.cycles!
  }

  /**
   * Records a cycle, numbered from 1, and checks that no view contains a forged descriptor. Call it at the cycle's end.
   */
  measure(cycle: number): void {
    const views = this.#views()
    const graph = graphOf(views)
    const { unknownPeers, ...metrics } = measureViews(views, graph)
    this.#context.simulation.require(
      'views contain only real nodes',
      unknownPeers === 0,
      `${unknownPeers} links lead to unknown peers`,
    )
    const everyCycles = views.nodesCount <= SHAPE_NODES_MAX ? 1 : Math.ceil(this.#cycles / SHAPE_COUNT)
    const isLast = cycle === this.#cycles
    const shape = isLast || cycle % everyCycles === 0 ? measureShape(views, this.#context.samples, graph) : {}
    this.series.add(cycle, { ...metrics, ...shape })
  }

  get section(): Section {
    const last = (name: string): number | null => this.series.last(name) ?? null
    return {
      inDegreeSd: last('inDegreeSd'),
      clustering: last('clustering'),
      clusteringError: last('clusteringError'),
      clusteringRandom: last('clusteringRandom'),
      pathLength: last('pathLength'),
      pathLengthError: last('pathLengthError'),
      deadLinkShare: last('deadLinkShare'),
      components: last('components'),
      outsideLargest: last('outsideLargest'),
      attackerShare: last('attackerShare'),
      eclipsed: last('eclipsed'),
      series: this.series.document,
    }
  }
}
