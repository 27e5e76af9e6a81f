import type { Outcome } from '../measurements/query-runner.ts'
import type { ScenarioContext } from '../scenario.ts'
import { DiscoveryRun } from './discovery-run.ts'
import type { QueryRun } from './query-run.ts'

/** The share of its matches that a query must find, unless it wants fewer. */
const FOUND_SHARE = 0.99

interface Recovery {
  /** The first cycle in which the views are connected. */
  readonly connectedCycle: number | null
  /** The first cycle with a query from which on all queries succeed. */
  readonly foundCycle: number | null
  /** The number of queries on which `foundCycle` rests. */
  readonly queriesCount: number
}

/** Measures how soon a grid recovers from `fromCycle` on. Warns if too few queries ran to tell. */
export function measureRecovery(context: ScenarioContext, run: QueryRun, fromCycle: number): Recovery {
  const outcomes = run.queries.outcomes
    .filter(({ cycle, expectedCount }) => cycle >= fromCycle && expectedCount > 0)
    .toSorted((one, other) => one.cycle - other.cycle)
  const failedCycle = outcomes.findLast((outcome) => !hasSucceeded(outcome))?.cycle ?? fromCycle - 1
  const foundCycle = outcomes.find(({ cycle }) => cycle > failedCycle)?.cycle ?? null
  const { cycles = 0 } = context.settings
  const lastUntestedCycle = foundCycle === null ? cycles : foundCycle - 1
  context.warnIf?.(
    () =>
      lastUntestedCycle > failedCycle &&
      `No query with a match ran in ${rangeOf(failedCycle + 1, lastUntestedCycle)}, so the grid may have recovered unnoticed. Use more --queries.`,
  )
  const views = run instanceof DiscoveryRun ? run.sampling.series : undefined
  return {
    connectedCycle: views?.firstCycle('components', (count) => count === 1, fromCycle) ?? null,
    foundCycle,
    queriesCount: outcomes.length,
  }
}

function hasSucceeded({ question, rightCount, expectedCount, expectedRightCount }: Outcome): boolean {
  return rightCount >= question.count || expectedRightCount >= FOUND_SHARE * expectedCount
}

function rangeOf(firstCycle: number, lastCycle: number): string {
  return firstCycle === lastCycle ? `cycle ${firstCycle}` : `cycles ${firstCycle} to ${lastCycle}`
}
