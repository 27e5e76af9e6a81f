import { Infiltration } from '../../adversary/index.ts'
import { quantile } from '../../metrics/index.ts'
import { beginChurn, type ChurnDriver, startCount } from '../phases/churn.ts'
import { runCycles } from '../phases/cycles.ts'
import { establish } from '../phases/established.ts'
import { DiscoveryGrid } from '../grids/discovery-grid.ts'
import { grow } from '../phases/growth.ts'
import { MembershipMetrics } from '../measurements/membership-metrics.ts'
import { QueryRunner } from '../measurements/query-runner.ts'
import { RECOVERY_CYCLES } from './recovery.ts'
import { SamplingMetrics } from '../measurements/sampling-metrics.ts'
import type { Section, ScenarioContext } from '../scenario.ts'
import { SelectionMetrics } from '../measurements/selection-metrics.ts'

export interface RunHooks {
  /** Called before each cycle, numbered from 1. */
  readonly onStart?: (cycle: number) => void
}

/**
 * The common part of the discovery scenarios. It builds a settled grid, then applies the configured churn, kills and
 * queries while measuring each cycle. Scenarios add their own faults through hooks.
 */
export class DiscoveryRun {
  readonly grid: DiscoveryGrid
  readonly queries: QueryRunner
  readonly sampling: SamplingMetrics
  readonly membership: MembershipMetrics
  selection: SelectionMetrics | undefined
  readonly #context: ScenarioContext
  readonly #cycles: number

  private constructor(context: ScenarioContext, nodesCount: number) {
    this.#context = context
    this.#cycles = context.settings.cycles!
    this.membership = new MembershipMetrics(context.simulation, nodesCount)
    this.grid = new DiscoveryGrid(context.simulation, {
      population: context.settings.population!,
      keepsDisks: context.settings.churn !== undefined && context.settings.churn.kind !== 'share',
      infiltration: context.settings.attackers && new Infiltration(context.settings.attackers),
      onStart: (index, discovery) => this.membership.watch(index, discovery),
    })
    this.queries = new QueryRunner(context, this.grid)
    this.sampling = new SamplingMetrics(context, () => this.grid.views)
  }

  /** Builds a settled grid. Its size defaults to the number of nodes that are up when the run starts. */
  static async begin(context: ScenarioContext, nodesCount = startCount(context)): Promise<DiscoveryRun> {
    const run = new DiscoveryRun(context, nodesCount)
    if (context.settings.start === 'established') await establish(context, run.grid, nodesCount)
    else await grow(context, run.grid, nodesCount, { ...GROWTH, isSettled: settlingOf(run.grid) })
    return run
  }

  /** Runs all cycles and waits for outstanding queries. */
  async play({ onStart }: RunHooks = {}): Promise<void> {
    const { grid } = this
    const { simulation, settings } = this.#context
    const churnDriver: ChurnDriver = beginChurn(this.#context, grid, this.#cycles)
    const askFor = this.queries.planFor(this.#cycles)
    const selection = (this.selection = new SelectionMetrics(simulation, grid, this.queries))
    this.membership.begin(grid)
    await runCycles(this.#context, {
      count: this.#cycles,
      what: `${grid.upCount} nodes`,
      onStart: (cycle) => {
        if (cycle === settings.kill?.cycle) this.#kill(settings.kill.share)
        askFor(cycle)
        onStart?.(cycle)
      },
      onStep: () => churnDriver.onStep(),
      onEnd: (cycle) => {
        this.sampling.measure(cycle)
        this.membership.measure(cycle)
        selection.measure()
        this.queries.requireSound()
      },
    })
    await this.queries.finish()
    this.#requireRecovered()
  }

  /** Fails the run unless all live nodes form one connected component. */
  requireConnected(): void {
    const components = this.sampling.series.last('components')!
    this.#context.simulation.require('the grid is connected', components === 1, `it has ${components} components`)
  }

  get selectionSection(): Section {
    return this.selection!.section
  }

  #kill(share: number): void {
    const killedCount = this.grid.kill(share)
    this.#context.progress(`killed ${killedCount} nodes, ${this.grid.upCount} remain`)
  }

  /** Checks that the grid is connected and answers queries after losing up to half of its nodes at once. */
  #requireRecovered(): void {
    const { kill } = this.#context.settings
    const recovered = (kill?.cycle ?? 0) + RECOVERY_CYCLES
    if (kill === undefined || kill.share > 0.5 || recovered > this.#cycles) return
    this.requireConnected()
    const empty = this.queries.outcomes.find(
      ({ cycle, rightCount, settledCount }) => cycle >= recovered && settledCount > 0 && rightCount === 0,
    )
    const words = `none of ${empty?.settledCount} matching nodes was found for ${empty?.question.where}`
    this.#context.simulation.require('the grid answers queries', empty === undefined, words)
  }
}

/** Growth parameters that model a grid that people join at their own pace. */
const GROWTH = { growthShare: 0.3, settleCycles: 12 }

/** The tables sampled to detect convergence. Their median size may change by `TABLE_CHANGE_MAX` over `TABLE_CYCLES`. */
const TABLE_COUNT = 64
const TABLE_CHANGE_MAX = 0.01
const TABLE_CYCLES = 8

/** Returns a per-cycle check for whether tables have stopped growing. A new layout takes tens of seconds to fill. */
function settlingOf(grid: DiscoveryGrid): () => boolean {
  const medians: number[] = []
  return () => {
    const counts = grid.up.slice(0, TABLE_COUNT).map((index) => grid.discoveryAt(index).selectionState.descriptorCount)
    const now = quantile(counts, 0.5)
    medians.push(now)
    const before = medians.at(-1 - TABLE_CYCLES)
    return before !== undefined && Math.abs(now - before) <= TABLE_CHANGE_MAX * now
  }
}
