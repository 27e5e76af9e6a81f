import { shuffle } from '../../../overlay/env/index.ts'
import { asRoostError, type RoostError } from '../../../overlay/error/index.ts'
import { mean, quantile } from '../../metrics/index.ts'
import { describeThrown } from '../../modules.ts'
import type { Found } from '../../protocols/index.ts'
import { type SimulatedQuery, WANT_ALL } from '../../queries/index.ts'
import { CYCLE_MS, STEP_COUNT, progressReporter } from '../phases/cycles.ts'
import type { AttributeChange, QueryGrid } from '../grids/query-grid.ts'
import type { ScenarioContext } from '../scenario.ts'
import { QueryEffort } from './query-effort.ts'

/** Queries are expected to find any node that has been up, and has matched, for this long. */
const SETTLED_MS = 2 * CYCLE_MS
const ASKERS_DRAWN = 8
/** A query's timeout grows by this much per node wanted, because each match is contacted to confirm it. */
const WANTED_MS = 1

/** The outcome of one query. */
export interface Outcome {
  readonly question: SimulatedQuery
  /** The cycle in which the query started, counting from 1. */
  readonly cycle: number
  readonly tookMs: number
  /** It keeps growing if the query's messages outlive it, as those of a flood do. */
  readonly effort: QueryEffort
  /** The number of correct results. `wrongCount` counts those that do not match, were down or are duplicates. */
  readonly rightCount: number
  readonly wrongCount: number
  /** Matching nodes that were up when the query ended. `settledCount` counts those up long enough to be known. */
  readonly liveCount: number
  readonly liveRightCount: number
  readonly settledCount: number
  readonly settledRightCount: number
  /** The settled matches, plus those that were up when the run began, such as a flash crowd. */
  readonly expectedCount: number
  readonly expectedRightCount: number
}

/**
 * Runs queries from random settled nodes and scores the results against the ground truth, which is computed directly
 * from all nodes' attributes.
 */
export class QueryRunner {
  readonly outcomes: Outcome[] = []
  /** Under attack, the outcomes without the nodes that are cut off, either as origins or as matches. */
  readonly reachableOutcomes: Outcome[] | undefined
  /** Queries whose node crashed before they finished. */
  lostCount = 0
  readonly #context: ScenarioContext
  readonly #grid: QueryGrid
  readonly #truths = new Map<SimulatedQuery, Truth>()
  /** Queries that are scheduled but have not started. */
  #plannedCount = 0
  /** For each running query, a check that its node is still up. A crashed node's query never settles. */
  readonly #open = new Set<() => boolean>()
  #failure: RoostError | undefined
  /** The start of the first cycle. */
  #beganMs = -Infinity

  constructor(context: ScenarioContext, grid: QueryGrid) {
    this.#context = context
    this.#grid = grid
    this.reachableOutcomes = context.settings.attackers?.share ? [] : undefined
  }

  /**
   * Spreads the configured queries evenly over `cycles`. Call the result at the start of each cycle, counting from 1.
   */
  planFor(cycles: number): (cycle: number) => void {
    const { queries = [] } = this.#context.settings
    const all = shuffle([...queries], this.#context.simulation.rng)
    return (cycle) => {
      if (cycle === 1) this.#beganMs = this.#context.simulation.nowMs
      const [first, end] = [cycle - 1, cycle].map((bound) => Math.round((bound * all.length) / cycles))
      for (const query of all.slice(first, end)) this.ask(query, cycle)
    }
  }

  /** Schedules a query at a random time in the cycle that starts now. */
  ask(query: SimulatedQuery, cycle: number): void {
    const { simulation } = this.#context
    this.#plannedCount++
    simulation.act(simulation.rng.real() * CYCLE_MS, () => {
      this.#plannedCount--
      const asker = this.#drawAsker()
      if (asker === undefined) this.lostCount++
      else this.#askAt(asker, query, cycle)
    })
  }

  /** Picks an honest node to query from, preferring one that has settled. */
  #drawAsker(): number | undefined {
    const bornMs = this.#context.simulation.nowMs - SETTLED_MS
    const drawn = this.#grid.draw(ASKERS_DRAWN).filter((index) => !this.#grid.isAttacker(index))
    return drawn.find((index) => this.#grid.sinceMs(index) <= bornMs) ?? drawn[0]
  }

  /** Runs until every query has finished or lost its node. */
  async finish(): Promise<void> {
    const isOver = (): boolean => {
      for (const isThere of this.#open) if (isThere()) return false
      return this.#plannedCount === 0
    }
    const { simulation } = this.#context
    const boundMs = 2 * Math.max(CYCLE_MS, this.#timeoutMs(WANT_ALL))
    const endMs = simulation.nowMs + boundMs
    const report = progressReporter(this.#context)
    while (!(await simulation.until(isOver, CYCLE_MS / STEP_COUNT))) {
      simulation.require('no query hangs', simulation.nowMs < endMs, `a query is still running after ${boundMs} ms`)
      report(`waiting for queries: ${this.outcomes.length} finished, ${this.#open.size} running`)
    }
    this.lostCount += this.#open.size
    this.#open.clear()
    this.requireSound()
  }

  /** Fails the run if any query so far threw or returned a wrong result. */
  requireSound(): void {
    const { simulation } = this.#context
    const failure = this.#failure
    simulation.require('queries on live nodes do not fail', failure === undefined, describeThrown(failure))
    const wrong = this.outcomes.find(({ wrongCount }) => wrongCount > 0)
    const words = `${wrong?.wrongCount} wrong answers to ${wrong?.question.where}`
    simulation.require('query results are live and match', wrong === undefined, words)
  }

  #askAt(asker: number, query: SimulatedQuery, cycle: number): void {
    const startedMs = this.#context.simulation.nowMs
    const aliveMs = this.#grid.sinceMs(asker)
    const isThere = (): boolean => this.#grid.isUp(asker) && this.#grid.sinceMs(asker) === aliveMs
    this.#open.add(isThere)
    const effort = new QueryEffort(this.#grid, () => this.#open.has(isThere) && isThere())
    this.#context.simulation.follow(effort)
    this.#grid.find(asker, { where: query.where, count: query.count, timeoutMs: this.#timeoutMs(query.count) }).then(
      (result) => {
        const run = { cycle, startedMs, effort }
        this.outcomes.push(this.#score(result, query, run, () => true))
        const isReachable = (index: number): boolean => !this.#grid.isCutOff(index)
        if (isReachable(asker)) this.reachableOutcomes?.push(this.#score(result, query, run, isReachable))
        this.#open.delete(isThere)
      },
      (thrown: unknown) => {
        // A failure is a bug only if the querying node is still up.
        if (isThere()) this.#failure ??= asRoostError(thrown)
        if (this.#open.delete(isThere)) this.lostCount++
      },
    )
  }

  #timeoutMs(wantedCount: number): number {
    return this.#grid.findMsMax + WANTED_MS * Math.min(wantedCount, this.#grid.upCount)
  }

  /** Scores a query. A result is right if it was up, and matched, at some time during the query. */
  #score(
    { peers }: Found,
    query: SimulatedQuery,
    { cycle, startedMs, effort }: Pick<Outcome, 'cycle' | 'effort'> & { readonly startedMs: number },
    isCounted: (index: number) => boolean,
  ): Outcome {
    const grid = this.#grid
    const recent = grid.changes.slice(grid.changes.findLastIndex(({ atMs }) => atMs <= startedMs - SETTLED_MS) + 1)
    const isMatchBefore = ({ before }: AttributeChange): boolean => query.isMatch(before)
    const newMatches = new Set(recent.filter((change) => !isMatchBefore(change)).map(({ index }) => index))
    const formerMatches = new Set(
      recent.filter((change) => change.atMs >= startedMs && isMatchBefore(change)).map(({ index }) => index),
    )
    const right = new Set<number>()
    let wrongCount = 0
    for (const peer of peers) {
      const index = grid.indexOf(peer)
      const hasMatched = index >= 0 && (query.isMatch(grid.attributesAt(index)) || formerMatches.has(index))
      if (hasMatched && (grid.isUp(index) || grid.sinceMs(index) >= startedMs) && !right.has(index)) right.add(index)
      else wrongCount++
    }
    let [liveCount, liveRightCount, settledCount, settledRightCount] = [0, 0, 0, 0]
    let [expectedCount, expectedRightCount] = [0, 0]
    for (const index of this.#matching(query)) {
      // Attackers can hide, so they do not count towards recall.
      if (!grid.isUp(index) || grid.isAttacker(index) || !isCounted(index)) continue
      liveCount++
      if (right.has(index)) liveRightCount++
      if (newMatches.has(index)) continue
      const isSettled = grid.sinceMs(index) <= startedMs - SETTLED_MS
      if (!isSettled && grid.sinceMs(index) > this.#beganMs) continue
      expectedCount++
      if (right.has(index)) expectedRightCount++
      if (!isSettled) continue
      settledCount++
      if (right.has(index)) settledRightCount++
    }
    return {
      question: query,
      cycle,
      tookMs: this.#context.simulation.nowMs - startedMs,
      effort,
      rightCount: right.size,
      wrongCount,
      liveCount,
      liveRightCount,
      settledCount,
      settledRightCount,
      expectedCount,
      expectedRightCount,
    }
  }

  /** Returns the nodes that match now, up or down. It evaluates only the nodes that are new or have changed. */
  #matching(query: SimulatedQuery): ReadonlySet<number> {
    const grid = this.#grid
    const truth = this.#truths.get(query) ?? { nodesCount: 0, changesCount: 0, indices: new Set<number>() }
    const evaluate = (index: number): void => {
      if (query.isMatch(grid.attributesAt(index))) truth.indices.add(index)
      else truth.indices.delete(index)
    }
    for (let index = truth.nodesCount; index < grid.nodesCount; index++) evaluate(index)
    for (const { index } of grid.changes.slice(truth.changesCount)) evaluate(index)
    this.#truths.set(query, { ...truth, nodesCount: grid.nodesCount, changesCount: grid.changes.length })
    return truth.indices
  }
}

/** A query's matches, and how many nodes and changes they cover. */
interface Truth {
  readonly nodesCount: number
  readonly changesCount: number
  readonly indices: Set<number>
}

/** Reports whether a query found as many nodes as it wanted, or else all settled matches. */
export function isSatisfied({ question: query, rightCount, settledCount, settledRightCount }: Outcome): boolean {
  return rightCount >= query.count || settledRightCount === settledCount
}

/** Summarises the cost and quality of queries. */
export function summariseQueries(outcomes: readonly Outcome[]): {
  readonly queries: number
  readonly contacts: { readonly mean: number; readonly p50: number; readonly p99: number }
  readonly contactsWithChecks: { readonly mean: number; readonly p50: number; readonly p99: number }
  readonly roundTrips: { readonly p50: number; readonly p99: number }
  readonly findMs: { readonly p50: number; readonly p99: number }
  readonly recall: number | null
  readonly recallSettled: number | null
  readonly satisfied: number | null
  readonly wrong: number
} {
  const contacts = outcomes.map(({ effort }) => effort.contactCount)
  const asked = outcomes.map(({ effort }) => effort.contactCount + effort.checkCount)
  const roundTrips = outcomes.map(({ effort }) => effort.roundTripCount)
  const tookMs = outcomes.map((outcome) => outcome.tookMs)
  const forAll = outcomes.filter(({ question: query }) => query.count >= WANT_ALL)
  // A query with nothing to find cannot fail, so it is no evidence of success either.
  const testing = outcomes.filter(({ settledCount, rightCount }) => settledCount + rightCount > 0)
  return {
    queries: outcomes.length,
    contacts: { mean: mean(contacts), p50: quantile(contacts, 0.5), p99: quantile(contacts, 0.99) },
    contactsWithChecks: { mean: mean(asked), p50: quantile(asked, 0.5), p99: quantile(asked, 0.99) },
    roundTrips: { p50: quantile(roundTrips, 0.5), p99: quantile(roundTrips, 0.99) },
    findMs: { p50: quantile(tookMs, 0.5), p99: quantile(tookMs, 0.99) },
    recall: shareOf(forAll, 'liveRightCount', 'liveCount'),
    recallSettled: shareOf(forAll, 'settledRightCount', 'settledCount'),
    satisfied: testing.length === 0 ? null : mean(testing.map((outcome) => (isSatisfied(outcome) ? 1 : 0))),
    wrong: sum(outcomes, 'wrongCount'),
  }
}

type Count = 'liveRightCount' | 'liveCount' | 'settledRightCount' | 'settledCount' | 'wrongCount'

/** Returns the ratio of two counts summed over all outcomes, or null if there was nothing to count. */
function shareOf(outcomes: readonly Outcome[], part: Count, whole: Count): number | null {
  const total = sum(outcomes, whole)
  return total === 0 ? null : sum(outcomes, part) / total
}

function sum(outcomes: readonly Outcome[], field: Count): number {
  return outcomes.reduce((total, outcome) => total + outcome[field], 0)
}
