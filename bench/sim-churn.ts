// Are answers whole, and how many steps do they take, among real machines of which one in a hundred is replaced in each cycle?
//
// One grid is asked for fifty machines and for all, by 200 queries that are made up and by those of a file: a large grid takes too long to make one
// for each. Baseline: the bars that selection is held to, which are printed beside the figures.
// `--population`, `--start`, `--queries FILE.jsonl`, `--nodes`, `--cycles` and `--seed` are those of `roost sim run churn`. `--times 5` has each query for fifty asked
// by five nodes, since the 99th percentile of 200 hangs on three of them; `--but-all` leaves out those for all, which take longest.

import { parseArgs } from 'node:util'
import { Simulation } from '../sim/engine/index.ts'
import { drawsFor, readInput } from '../sim/population/index.ts'
import { readQuestions, WANT_ALL, type Question } from '../sim/queries/index.ts'
import { DiscoveryRun } from '../sim/scenario/discovery-run.ts'
import { isSatisfied, judged, type Outcome } from '../sim/scenario/questions.ts'
import { churn } from '../sim/scenario/selection.ts'
import { readSettings } from '../sim/settings.ts'
import { header, quick } from './support/report.ts'

const WANTED = 50
const STEP_COUNT_MAX = 3
/** A death takes so long to be known: from then on cells have as many dead in them as they ever will. Among contacts, whom nobody watches, the dead add up for longer. */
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

header('Are answers whole, and how many steps do they take, under churn?', {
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
const ofFile = queries === undefined ? [] : readQuestions(readInput('--queries', queries), queries, WANTED)
const asked = [...ofFile, ...settings.questions!]
const forSome = Array.from({ length: Number(values.times) }, () => asked).flat()
const forAll = values['but-all'] ? [] : asked.map((question) => ({ ...question, count: WANT_ALL }))
const run = await DiscoveryRun.begin({
  simulation: new Simulation({ seed, ...network }),
  nodesCount,
  settings: { ...settings, questions: [] },
  samples: drawsFor(seed, 'story'),
  progress: (line) => void process.stderr.write(`${line}\n`),
})
await run.play({
  onStart(cycle) {
    for (const [index, question] of [...forSome, ...forAll].entries())
      if (cycle === 1 + STALE_CYCLES + (index % (Number(cycles) - STALE_CYCLES))) run.questions.ask(question, cycle)
  },
})

tell(`${WANTED} wanted (bars: satisfied .999, wrong 0, steps p99 ${STEP_COUNT_MAX})`, forSome)
if (forAll.length > 0) tell('all wanted (bars: settled recall .999, wrong 0)', forAll)
console.log(`${run.questions.lostCount} askers died before they had an answer`)
const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage()
console.log(`${((userCPUTime + systemCPUTime) / 1e6).toFixed(0)} s of CPU, ${(maxRSS / 2 ** 20).toFixed(2)} GiB`)

function tell(title: string, questions: readonly Question[]): void {
  const outcomes = run.questions.outcomes.filter(({ question }) => questions.includes(question))
  console.log(title)
  for (const [name, figure] of Object.entries(judged(outcomes)))
    if (figure !== null) console.log(`  ${name.padEnd(16)}${JSON.stringify(figure)}`)
  for (const { question, settledRightCount, settledCount, roundTripCount } of outcomes.filter(fallsShort))
    console.log(`    ${settledRightCount} of ${settledCount} in ${roundTripCount} steps: ${question.where}`)
}

function fallsShort(outcome: Outcome): boolean {
  return !isSatisfied(outcome) || (outcome.question.count === WANTED && outcome.roundTripCount > STEP_COUNT_MAX)
}
