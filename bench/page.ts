// Measures the figures of docs/benchmarks.md and writes its tables and plots. Run it as root, on an idle machine.
//
// Results are kept in .cache/bench/COMMIT, so an interrupted run resumes. The page changes only when that commit has
// them all. `--only NAME,NAME` replaces some figures, named as in the page's markers, and notes their commit and machine
// below them. `--commit COMMIT` measures nothing and writes that commit's results. `--quick` prints the discovery figures
// for tiny grids.

import { execFileSync, fork } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { availableParallelism, cpus, totalmem } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import type { PlotData } from '../sim/report/index.ts'
import { svgOf } from '../sim/report/plot.ts'
import { CASES, HAS_CASES } from '../test/support/cases.ts'
import { type Figure, type Job, replaceFigure, type Row } from './page/figure.ts'
import { DISCOVERY_FIGURES, FIGURES } from './page/figures.ts'
import { commit, quick } from './support/report.ts'

const ROOT = join(import.meta.dirname, '..')
const PAGE = join(ROOT, 'docs/benchmarks.md')
/** The largest simulations take about 2 GB each. */
const PARALLEL_COUNT_MAX = 4

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean' },
    only: { type: 'string' },
    commit: { type: 'string' },
    job: { type: 'string' },
  },
})
const measuredCommit = values.commit ?? commit()
const folder = join(ROOT, '.cache/bench', measuredCommit)

if (values.job !== undefined) await runJob(values.job)
else if (quick) await printQuickly()
else {
  const wanted = values.only?.split(',').map(figureNamed) ?? measurableFigures()
  if (values.commit === undefined) await measure(wanted)
  const missing = wanted.filter((figure) => !isMeasured(figure)).map(({ name }) => name)
  if (missing.length === 0) writePage(FIGURES.every(isMeasured) ? FIGURES : wanted)
  else {
    console.error(`the page is unchanged, because commit ${measuredCommit} has no results for ${missing.join(', ')}`)
    process.exitCode = 1
  }
}

function measurableFigures(): Figure[] {
  const skipped = FIGURES.filter((figure) => figure.needsCases && !HAS_CASES && !isMeasured(figure))
  for (const { name } of skipped) console.error(`skipping ${name}, which needs the samples in ${CASES} (ROOST_CASES)`)
  return FIGURES.filter((figure) => !skipped.includes(figure))
}

function figureNamed(wanted: string): Figure {
  const figure = FIGURES.find(({ name }) => name === wanted)
  return (
    figure ??
    refuse(`--only: unknown figure "${wanted}"; the figures are ${FIGURES.map(({ name }) => name).join(', ')}`)
  )
}

function refuse(message: string): never {
  console.error(message)
  process.exit(2)
}

function fileOf(id: string): string {
  return join(folder, `${id}.json`)
}

function missingJobsOf({ name, jobs }: Figure): (Job & { readonly id: string })[] {
  return jobs.map((job, index) => ({ ...job, id: `${name}.${index}` })).filter(({ id }) => !existsSync(fileOf(id)))
}

function isMeasured(figure: Figure): boolean {
  return missingJobsOf(figure).length === 0
}

/** Runs the timed jobs one by one, and then one simulation per core. Each gets a process of its own. */
async function measure(figures: readonly Figure[]): Promise<void> {
  if (execFileSync('git', ['status', '--porcelain', '--', ':!docs', ':!*.md'], { cwd: ROOT }).length > 0)
    refuse('the code has uncommitted changes; commit them, so that the page can name what it measured')
  execFileSync(process.execPath, ['scripts/bundle.ts'], { cwd: ROOT })
  mkdirSync(folder, { recursive: true })
  const hardware = `${availableParallelism()} cores (${cpus()[0]?.model.trim()}), ${Math.round(totalmem() / 2 ** 30)} GiB`
  writeFileSync(join(folder, 'machine'), `${hardware} and Node.js ${process.versions.node}`)

  const jobs = figures.flatMap(missingJobsOf).sort((one, other) => other.weight - one.weight)
  const work = async (queue: typeof jobs): Promise<void> => {
    for (let job = queue.shift(); job; job = queue.shift()) {
      const startMs = performance.now()
      const args = ['--job', job.id, '--commit', measuredCommit]
      const [status] = await once(
        fork(import.meta.filename, args, { execArgv: ['--max-old-space-size=8192'] }),
        'close',
      )
      const seconds = Math.round((performance.now() - startMs) / 1_000)
      console.error(`${job.id}, ${job.label}: ${status === 0 ? 'measured in' : 'failed after'} ${seconds} s`)
      if (status !== 0) process.exitCode = 1
    }
  }
  await work(jobs.filter(({ isTimed }) => isTimed))
  const simulations = jobs.filter(({ isTimed }) => !isTimed)
  await Promise.all(
    Array.from({ length: Math.min(availableParallelism(), PARALLEL_COUNT_MAX) }, () => work(simulations)),
  )
}

async function runJob(id: string): Promise<void> {
  process.once('disconnect', () => process.exit(1))
  const [name = '', index] = id.split('.')
  writeFileSync(fileOf(id), JSON.stringify(await figureNamed(name).jobs[Number(index)]!.run()))
  process.exit()
}

async function printQuickly(): Promise<void> {
  for (const { jobs, render } of DISCOVERY_FIGURES) {
    const rows: Row[] = []
    for (const job of jobs) rows.push(...(await job.run()))
    console.log(`${render(rows)}\n`)
  }
}

function writePage(figures: readonly Figure[]): void {
  const origin = `commit ${measuredCommit}, on one Linux machine with ${readFileSync(join(folder, 'machine'), 'utf8')}`
  const isWholePage = FIGURES.every((figure) => figures.includes(figure))
  let page = readFileSync(PAGE, 'utf8')
  if (isWholePage) page = replaceFigure(page, 'origin', `Unless a figure says otherwise, it was measured at ${origin}.`)
  for (const { name, jobs, render, plot, plots } of figures) {
    const rows = jobs.flatMap((_, index) => JSON.parse(readFileSync(fileOf(`${name}.${index}`), 'utf8')) as Row[])
    const parts = [render(rows)]
    if (!isWholePage) parts.push(`Measured at ${origin}.`)
    const images = Object.entries(plots?.(rows) ?? {}).map(([suffix, data]) => writePlot(`${name}-${suffix}`, data))
    if (plot) images.unshift(writePlot(name, plot(rows)))
    if (images.length > 0) parts.unshift(images.join('\n'))
    page = replaceFigure(page, name, parts.join('\n\n'))
  }
  writeFileSync(PAGE, page)
}

/** Writes a plot's image, and returns the Markdown that shows it. */
function writePlot(name: string, data: PlotData): string {
  const image = `images/bench-${name}.svg`
  // An image cannot inherit the text colour of a dark page.
  writeFileSync(join(ROOT, 'docs', image), svgOf(data).replace(/background: ?none/, 'background:white'))
  return `![${data.title}](${image})`
}
