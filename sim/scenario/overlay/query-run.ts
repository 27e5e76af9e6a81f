import type { QueryGrid } from '../grids/query-grid.ts'
import { CostMetrics } from '../measurements/cost-metrics.ts'
import { QueryRunner } from '../measurements/query-runner.ts'
import { SelectionMetrics } from '../measurements/selection-metrics.ts'
import { UplinkMetrics } from '../measurements/uplink-metrics.ts'
import { beginChanges } from '../phases/changes.ts'
import { beginChurn } from '../phases/churn.ts'
import { runCycles } from '../phases/cycles.ts'
import type { ScenarioContext, Sections } from '../scenario.ts'
import { emptyQueriesWarning, warnIfNone } from '../warnings.ts'

export interface RunHooks {
  /** Called before each cycle, numbered from 1. */
  readonly onStart?: (cycle: number) => void
  /** Called after each cycle. */
  readonly onEnd?: (cycle: number) => void
}

/**
 * Applies the configured churn, kills, changes and queries to a settled grid, and measures each cycle. They are
 * drawn from random streams that protocols never use, so every protocol meets the same events at the same times.
 */
export class QueryRun<Grid extends QueryGrid = QueryGrid> {
  readonly grid: Grid
  readonly queries: QueryRunner
  protected readonly context: ScenarioContext
  #selection: SelectionMetrics | undefined
  #cost: CostMetrics | undefined
  #uplink: UplinkMetrics | undefined

  constructor(context: ScenarioContext, grid: Grid) {
    this.context = context
    this.grid = grid
    this.queries = new QueryRunner(context, grid)
  }

  /** Runs all cycles and waits for outstanding queries. */
  async play({ onStart, onEnd }: RunHooks = {}): Promise<void> {
    const { grid, context, queries } = this
    const { simulation, settings } = context
    const cycles = settings.cycles!
    const churn = beginChurn(context, grid, cycles)
    const changeSome = beginChanges(context, grid)
    const askFor = queries.planFor(cycles)
    // Measuring every message slows a run down, so it is done only for comparisons.
    if (settings.protocol !== undefined) this.#cost = new CostMetrics(simulation, grid, cycles)
    this.#uplink = simulation.network.uplinks && new UplinkMetrics(simulation.network.uplinks)
    const selection = (this.#selection = this.measureSelection())
    await runCycles(context, {
      count: cycles,
      what: `${grid.upCount} nodes`,
      onStart(cycle) {
        if (cycle === settings.kill?.cycle) {
          const killedCount = grid.kill(settings.kill.share)
          warnIfNone(context, '--kill', killedCount)
          context.progress(`killed ${killedCount} nodes, ${grid.upCount} remain`)
        }
        askFor(cycle)
        onStart?.(cycle)
      },
      onStep() {
        churn.onStep()
        changeSome()
      },
      onEnd: (cycle) => {
        onEnd?.(cycle)
        this.#cost?.measure()
        selection.measure()
        queries.requireSound()
      },
    })
    await queries.finish()
    context.warnIf?.(() => this.#cost?.warning() ?? false)
    if (settings.queries !== undefined) context.warnIf?.(() => emptyQueriesWarning(queries.outcomes))
  }

  /** The measurements. Read them after `play`. */
  get sections(): Sections {
    const { outcomes, lostCount } = this.queries
    return {
      ...(this.#selection && { selection: this.#selection.section }),
      ...(this.#cost && { cost: this.#cost.section(outcomes.length + lostCount) }),
      ...(this.#uplink && { uplink: this.#uplink.section }),
    }
  }

  protected measureSelection(): SelectionMetrics {
    return new SelectionMetrics(this.grid, this.queries, this.#cost!)
  }
}
