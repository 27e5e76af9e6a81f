import { SELECTION_DEFAULTS } from '../../../overlay/selection/index.ts'
import { Infiltration } from '../../adversary/index.ts'
import { quantile } from '../../metrics/index.ts'
import { startCount } from '../phases/churn.ts'
import { CYCLE_MS } from '../phases/cycles.ts'
import { establish } from '../phases/established.ts'
import { DiscoveryGrid } from '../grids/discovery-grid.ts'
import { grow } from '../phases/growth.ts'
import { MembershipMetrics } from '../measurements/membership-metrics.ts'
import { savedTables } from '../reuse/reuse.ts'
import { restoreTables } from '../reuse/tables.ts'
import { QueryRun, type RunHooks } from './query-run.ts'
import { SamplingMetrics } from '../measurements/sampling-metrics.ts'
import type { Sections, ScenarioContext } from '../scenario.ts'
import { warnIfNone } from '../warnings.ts'
import { CellSelectionMetrics } from '../measurements/selection-metrics.ts'

/** A run of roost's own discovery. It also measures peer sampling and membership, and checks that the grid recovers. */
export class DiscoveryRun extends QueryRun<DiscoveryGrid> {
  readonly sampling: SamplingMetrics
  readonly membership: MembershipMetrics

  private constructor(context: ScenarioContext, nodesCount: number) {
    const membership = new MembershipMetrics(context.simulation, nodesCount)
    const grid = new DiscoveryGrid(context.simulation, {
      population: context.settings.population!,
      keepsDisks: context.settings.churn !== undefined && context.settings.churn.kind !== 'share',
      tuning: context.settings.tuning,
      alwaysDrawsSeeds: true,
      infiltration: context.settings.attackers && new Infiltration(context.settings.attackers),
      onStart: (index, discovery) => membership.watch(index, discovery),
    })
    super(context, grid)
    this.membership = membership
    this.sampling = new SamplingMetrics(context, () => this.grid.views)
  }

  /** Builds a settled grid. Its size defaults to the number of nodes that are up when the run starts. */
  static async begin(context: ScenarioContext, nodesCount = startCount(context)): Promise<DiscoveryRun> {
    const run = new DiscoveryRun(context, nodesCount)
    const { start, reuse } = context.settings
    if (start === 'established') {
      await establish(context, run.grid, nodesCount)
      run.grid.noteAcquainted()
    } else if (reuse === undefined || reuse.obstacle !== undefined) await run.#grow(nodesCount)
    else {
      const growApart = (apart: ScenarioContext): Promise<DiscoveryGrid> =>
        new DiscoveryRun(apart, nodesCount).#grow(nodesCount)
      await restoreTables(context, run.grid, await savedTables({ ...context, nodesCount }, reuse, growApart))
    }
    return run
  }

  override async play(hooks: RunHooks = {}): Promise<void> {
    this.membership.begin(this.grid, this.#lastTimedFailureMs())
    await super.play({
      ...hooks,
      onEnd: (cycle) => {
        this.sampling.measure(cycle)
        this.membership.measure(cycle)
        hooks.onEnd?.(cycle)
      },
    })
    this.#requireRecovered()
    this.#checkCoverage()
  }

  /** Fails the run unless all live nodes form one connected component. */
  requireConnected(): void {
    const components = this.sampling.series.last('components')!
    this.context.simulation.require('the grid is connected', components === 1, `it has ${components} components`)
  }

  override get sections(): Sections {
    return { ...super.sections, membership: this.membership.section, sampling: this.sampling.section }
  }

  protected override measureSelection(): CellSelectionMetrics {
    return new CellSelectionMetrics(this.context.simulation, this.grid, this.queries)
  }

  /**
   * Returns the time of the last failure whose detection is timed. Churn continues to the end of a run, and only the
   * quickest observers would notice its last failures.
   */
  #lastTimedFailureMs(): number {
    const { simulation, settings } = this.context
    const timedCycles = settings.cycles! - UNTIMED_CYCLES
    const isCut = settings.churn !== undefined && timedCycles >= Math.max(UNTIMED_CYCLES, settings.kill?.cycle ?? 0)
    return isCut ? simulation.nowMs + timedCycles * CYCLE_MS : Infinity
  }

  async #grow(nodesCount: number): Promise<DiscoveryGrid> {
    await grow(this.context, this.grid, nodesCount, { ...GROWTH, isSettled: settlingOf(this.grid) })
    return this.grid
  }

  /** Warns about the parts of roost that the run has not exercised. */
  #checkCoverage(): void {
    const { context, grid } = this
    const { outcomes } = this.queries
    const everyone = Array.from({ length: grid.nodesCount }, (_, index) => index)
    if (context.settings.attackers?.share)
      warnIfNone(context, '--attackers', everyone.filter((index) => grid.isAttacker(index)).length)
    context.warnIf?.(
      () =>
        grid.upCount < grid.nodesCount &&
        this.membership.section['detections'] === 0 &&
        'No failure was detected before the run ended. Use more --cycles.',
    )
    const isOneCell =
      grid.upCount <= (context.settings.tuning?.selection.cellCountMax ?? SELECTION_DEFAULTS.cellCountMax)
    const routedCount = outcomes.filter(({ effort }) => effort.contactCount > 0).length
    // Even in one cell, a node that has just joined asks a neighbour.
    const isLocal = isOneCell ? routedCount < outcomes.length / 2 : routedCount === 0
    context.warnIf?.(
      () =>
        outcomes.length > 0 &&
        isLocal &&
        `${isOneCell ? 'The grid fits in one cell' : 'Local tables answered every query'}, so routing was not measured. Use more --nodes, or set a smaller cell size with --protocol.`,
    )
  }

  /** Checks that the grid is connected and answers queries after losing up to half of its nodes at once. */
  #requireRecovered(): void {
    const { kill, cycles } = this.context.settings
    const recovered = (kill?.cycle ?? 0) + RECOVERY_CYCLES
    if (kill === undefined || kill.share > 0.5 || recovered > cycles!) return
    this.requireConnected()
    const empty = this.queries.outcomes.find(
      ({ cycle, rightCount, settledCount }) => cycle >= recovered && settledCount > 0 && rightCount === 0,
    )
    const words = `none of ${empty?.settledCount} matching nodes was found for ${empty?.question.where}`
    this.context.simulation.require('the grid answers queries', empty === undefined, words)
  }
}

/** The last cycles of churn, whose failures are not timed. They last about twice the median detection time. */
const UNTIMED_CYCLES = 5

/** Growth parameters that model a grid that people join at their own pace. */
export const GROWTH = { growthShare: 0.3, settleCycles: 12 }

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

/** The cycles within which a grid must be connected again after a mass failure or partition. */
export const RECOVERY_CYCLES = 20
