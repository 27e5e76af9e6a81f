// Measures query completeness and round trips while 1% of the nodes are replaced in each cycle.
//
// Runs 200 generated queries, plus those of a file, for 50 nodes and for all matching nodes. All queries share one
// grid, because a large grid is slow to build. The targets are printed next to the results.
//
// `--population`, `--start`, `--queries FILE.jsonl`, `--nodes`, `--cycles` and `--seed` work as in `roost sim run
// churn`. `--times 5` runs each 50-node query from five nodes, because the p99 of 200 samples depends on only three of
// them. `--but-all` skips the queries for all nodes, which are the slowest.

import { parseArgs } from 'node:util'
import { Simulation } from '../sim/engine/index.ts'
import { drawsFor, readInput } from '../sim/population/index.ts'
import { readQueries, WANT_ALL, type SimulatedQuery } from '../sim/queries/index.ts'
import { DiscoveryRun } from '../sim/scenario/overlay/discovery-run.ts'
import { isSatisfied, summariseQueries, type Outcome } from '../sim/scenario/measurements/query-runner.ts'
import { churn } from '../sim/scenario/overlay/selection.ts'
import { readSettings } from '../sim/settings.ts'
import { header, quick } from './support/report.ts'

const WANTED = 50
const STEP_COUNT_MAX = 3
/**
 * Cycles needed to detect a failure. After that, the number of dead members per cell is steady. Contacts are not
 * monitored, so dead contacts keep accumulating for longer.
 */
const STALE_CYCLES = 2

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    nodes: { type: 'string', default: quick ? '40' : '10000' },
    population: { type: 'string', default: 'synthetic' },
    start: { type: 'string', default: 'established' },
    queries: { type: 'string' },
    cycles: { type: 'string', default: '4' },
    times: { type: 'string', default: '1' },
    'but-all': { type: 'boolean' },
    seed: { type: 'string', default: '1' },
  },
})
const { population, start, cycles, queries } = values
const [seed, nodesCount] = [Number(values.seed), Number(values.nodes)]

header('Query completeness and round trips under churn', {
  nodesCount,
  population,
  start,
  cycles,
  seed,
})
const { settings, network } = readSettings(
  churn,
  { population, start, cycles, want: `${WANTED}` },
  { seed, nodesCount },
)
const ofFile = queries === undefined ? [] : readQueries(readInput('--queries', queries), queries, WANTED)
const asked = [...ofFile, ...settings.queries!]
const forSome = Array.from({ length: Number(values.times) }, () => asked).flat()
const forAll = values['but-all'] ? [] : asked.map((question) => ({ ...question, count: WANT_ALL }))
const run = await DiscoveryRun.begin({
  simulation: new Simulation({ seed, ...network }),
  nodesCount,
  settings: { ...settings, queries: [] },
  samples: drawsFor(seed, 'story'),
  progress: (line) => void process.stderr.write(`${line}\n`),
})
await run.play({
  onStart(cycle) {
    for (const [index, question] of [...forSome, ...forAll].entries())
      if (cycle === 1 + STALE_CYCLES + (index % (Number(cycles) - STALE_CYCLES))) run.queries.ask(question, cycle)
  },
})

printResults(`${WANTED} wanted (targets: satisfied 0.999, wrong 0, steps p99 ${STEP_COUNT_MAX})`, forSome)
if (forAll.length > 0) printResults('all wanted (targets: settled recall 0.999, wrong 0)', forAll)
console.log(`${run.queries.lostCount} querying nodes died before their query finished`)
const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage()
console.log(`${((userCPUTime + systemCPUTime) / 1e6).toFixed(0)} s of CPU, ${(maxRSS / 2 ** 20).toFixed(2)} GiB`)

function printResults(title: string, queries: readonly SimulatedQuery[]): void {
  const outcomes = run.queries.outcomes.filter(({ question }) => queries.includes(question))
  console.log(title)
  for (const [name, figure] of Object.entries(summariseQueries(outcomes)))
    if (figure !== null) console.log(`  ${name.padEnd(16)}${JSON.stringify(figure)}`)
  for (const { question, settledRightCount, settledCount, effort } of outcomes.filter(fallsShort))
    console.log(`    ${settledRightCount} of ${settledCount} in ${effort.roundTripCount} steps: ${question.where}`)
}

function fallsShort(outcome: Outcome): boolean {
  return !isSatisfied(outcome) || (outcome.question.count === WANTED && outcome.effort.roundTripCount > STEP_COUNT_MAX)
}
