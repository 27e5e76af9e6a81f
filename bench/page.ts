// Regenerates the discovery figures of docs/benchmarks.md, with one simulation per core.
//
// Options: `--only NAME,NAME` selects figures by the names in the page's markers, and `--page FILE` updates a copy of the
// page. `--quick` runs tiny grids and changes no file unless `--page` is given. A figure is written as soon as it is
// complete. Grid'5000's machines are read from ../shared/cases or $ROOST_CASES, and left out if they are missing.

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { comparison, reuse } from './page/comparisons.ts'
import { detection, massFailure } from './page/failures.ts'
import { type Figure, replaceFigure, type Row } from './page/figure.ts'
import { queriesUnderChurn, queryCost } from './page/queries.ts'
import { commit, header, quick } from './support/report.ts'

const FIGURES = [comparison, queryCost, queriesUnderChurn, detection, massFailure, reuse]
const JOBS = FIGURES.flatMap(({ jobs }) => jobs)
/** The largest simulations take about 2 GB each. */
const PARALLEL_COUNT_MAX = 4

const { values } = parseArgs({
  options: { quick: { type: 'boolean' }, only: { type: 'string' }, page: { type: 'string' }, job: { type: 'string' } },
})
const page = values.page ?? join(import.meta.dirname, '../docs/benchmarks.md')

if (values.job === undefined) await regenerate(values.only?.split(',').map(figureNamed) ?? FIGURES)
else {
  process.once('disconnect', () => process.exit())
  const rows = await JOBS[Number(values.job)]!.run()
  const { user, system } = process.cpuUsage()
  process.send!({ rows, cpuSeconds: Math.round((user + system) / 1e6) }, () => process.exit())
}

function figureNamed(wanted: string): Figure {
  const figure = FIGURES.find(({ name }) => name === wanted)
  if (figure !== undefined) return figure
  console.error(`--only: unknown figure "${wanted}"; the figures are ${FIGURES.map(({ name }) => name).join(', ')}`)
  process.exit(2)
}

async function regenerate(figures: readonly Figure[]): Promise<void> {
  // Find a missing marker before any time is spent.
  for (const { name } of figures) replaceFigure(readFileSync(page, 'utf8'), name, '')
  header('The discovery figures of docs/benchmarks.md', { figures: figures.length })
  const origin = `Measured at commit ${commit()}${quick ? ', with `--quick`' : ''}.`
  const queue = figures.flatMap(({ jobs }) => jobs).sort((one, other) => one.weight - other.weight)
  const results = new Map<object, Row[]>()
  const work = async (): Promise<void> => {
    while (queue.length > 0) {
      const job = queue.pop()!
      const { name, jobs, render } = figures.find((figure) => figure.jobs.includes(job))!
      const outcome = await runApart(JOBS.indexOf(job))
      console.error(
        `${name}, ${job.label}: ${outcome ? `${outcome.cpuSeconds} s of CPU` : `failed; retry with --only ${name}`}`,
      )
      if (outcome === undefined) process.exitCode = 1
      else results.set(job, outcome.rows)
      if (jobs.every((each) => results.has(each)))
        publish(name, `${render(jobs.flatMap((each) => results.get(each)!))}\n\n${origin}`)
    }
  }
  await Promise.all(Array.from({ length: Math.min(availableParallelism(), PARALLEL_COUNT_MAX) }, work))
  console.log(`finished in ${(performance.now() / 60_000).toFixed(1)} minutes`)
}

interface Outcome {
  readonly rows: Row[]
  readonly cpuSeconds: number
}

/** Runs a job in a process of its own. Returns undefined if that fails. */
async function runApart(index: number): Promise<Outcome | undefined> {
  const child = fork(import.meta.filename, ['--job', String(index), ...(quick ? ['--quick'] : [])], {
    execArgv: ['--max-old-space-size=8192'],
  })
  let outcome: Outcome | undefined
  child.once('message', (message: Outcome) => (outcome = message))
  await once(child, 'close')
  return outcome
}

function publish(name: string, text: string): void {
  console.log(`\n${text}\n`)
  if (!quick || values.page !== undefined) writeFileSync(page, replaceFigure(readFileSync(page, 'utf8'), name, text))
}
