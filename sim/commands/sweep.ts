import { hash } from 'node:crypto'
import { realpathSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import type { Command } from 'commander'
import { nearest, RoostError } from '../../overlay/error/index.ts'
import { checkFit, memoryOfMachine } from '../estimate/index.ts'
import { declaredLabel, type Outline, quantityText, textOf } from '../report/index.ts'
import { SCENARIOS } from '../scenario/index.ts'
import { readCount } from '../settings.ts'
import {
  type Capacity,
  Children,
  type Experiment,
  experimentOf,
  experimentText,
  forecastOf,
  forecastText,
  GridSweep,
  inputsOf,
  isExperimentFile,
  isReproduced,
  meansCsv,
  type Outcome,
  pointsOf,
  readExperiment,
  reproductionWarnings,
  ResultStore,
  type Run,
  RUN_COUNT_MAX,
  runInChild,
  RunKeys,
  runPool,
  runsCsv,
  summarise,
  type Summary,
  type Sweep,
  sweepOutline,
} from '../sweep/index.ts'
import type { Session } from './flags.ts'
import { checkOutputs, progress, writeOutput, writePage } from './output.ts'
import { daemonFlagsIn, declareSweep, readSweep, type SweepFlags, withExperiment } from './sweep-flags.ts'
import { SweepProgress } from './sweep-progress.ts'

/** The share of the free memory that runs may take by their estimates. */
const MEMORY_SHARE = 0.8
const RESUME_NOTE = 'interrupted; finished runs are saved, so repeat the command to resume'

export function addSweep(program: Command, session: Session): void {
  const command = declareSweep(program)
  command.action((name: string) => new SweepCommand(name, command.optsWithGlobals(), session).run())
}

class SweepCommand {
  readonly #flags: SweepFlags
  readonly #session: Session
  readonly #entry: string
  readonly #sweep: Sweep
  /** The experiment file that the sweep comes from. */
  readonly #recorded: Experiment | undefined
  readonly #keys: RunKeys
  readonly #store: ResultStore
  readonly #capacity: Capacity
  /** All runs, seed by seed, so that a point that fails does so early. */
  readonly #runs: readonly Run[]
  /** By the key of a run. Runs with the same key are played once. */
  readonly #outcomes = new Map<string, Outcome>()

  /** Validates all flags and every point, without changing anything. */
  constructor(argument: string, typed: SweepFlags, session: Session) {
    this.#recorded = isExperimentFile(argument) ? readExperiment(argument) : undefined
    const name = this.#recorded?.scenario ?? argument
    const flags = this.#recorded ? withExperiment(typed, this.#recorded) : typed
    this.#flags = flags
    this.#session = session
    this.#entry = session.entry ?? realpathSync(process.argv[1]!)
    this.#sweep = readSweep(name, flags)
    this.#keys = new RunKeys(this.#entry)
    this.#store = new ResultStore(flags.state)
    this.#capacity = {
      jobCount: readCount('--jobs', flags.jobs ?? String(availableParallelism()), { min: 1, max: RUN_COUNT_MAX }),
      memoryBytes: MEMORY_SHARE * memoryOfMachine().freeBytes,
    }
    const points = pointsOf(this.#sweep)
    this.#runs = this.#sweep.seeds.flatMap((seed) =>
      points.map((point) => {
        const task = { ...point.task, seed }
        return { key: this.#keys.keyOf(task), point, task }
      }),
    )
    checkOutputs(
      { '--report': flags.report, '--csv': flags.csv, '--runs-csv': flags.runsCsv, '--experiment': flags.experiment },
      [...(this.#recorded ? [argument] : []), ...points.flatMap(({ task }) => inputsOf(task))],
    )
    const unknown = SCENARIOS.has(name) ? flags.metric?.find((path) => !declaredLabel(path)) : undefined
    if (unknown !== undefined) throw unknownMetric(unknown, [])
  }

  async run(): Promise<void> {
    const distinct = [...Map.groupBy(this.#runs, ({ key }) => key).values()].map(([run]) => run!)
    for (const run of this.#flags.fresh ? [] : distinct) {
      const saved = this.#store.read(run.key)
      if (saved !== undefined) this.#outcomes.set(run.key, saved)
    }
    const pending = distinct.filter(({ key }) => !this.#outcomes.has(key))
    const counts = { runs: distinct.length, resumed: this.#outcomes.size }
    this.#announce(pending, counts)
    if (this.#flags.dryRun) return
    const keys = distinct.map(({ key }) => key)
    this.#store.open(keys)
    if (this.#flags.fresh) for (const key of keys) this.#store.remove(key)
    this.#session.interruption = RESUME_NOTE
    const children = new Children()
    const { parallelCount } = forecastOf(pending, this.#capacity, availableParallelism())
    const display = new SweepProgress(pending, { runCount: counts.runs, parallelCount, json: this.#flags.json })
    try {
      await (this.#flags.onGrid
        ? this.#runOnGrid(pending, children, display)
        : this.#runHere(pending, children, display))
    } finally {
      display.end()
      children.close()
    }
    const outcomes = new Map(this.#runs.map((run) => [run, this.#outcomes.get(run.key)!]))
    await this.#report(summarise(this.#sweep, this.#runs, outcomes), counts)
  }

  /** Prints the plan and its estimate. Throws if a run cannot fit in this machine's memory. */
  #announce(pending: readonly Run[], counts: { readonly runs: number; readonly resumed: number }): void {
    const { dryRun, json, onGrid = false, force = false } = this.#flags
    const seedCount = this.#sweep.seeds.length
    const estimate = forecastOf(pending, this.#capacity, availableParallelism())
    const text = [
      `${quantityText(counts.runs, 'runs')}: ${quantityText(this.#runs.length / seedCount, 'points')} with ${quantityText(seedCount, 'seeds')}`,
      ...(counts.resumed > 0
        ? [`resuming: ${counts.resumed} already saved in ${this.#store.directory} (--fresh discards them)`]
        : []),
      forecastText(estimate, onGrid),
    ].join('\n')
    if (dryRun) process.stdout.write(`${json ? JSON.stringify({ ...counts, estimate }) : text}\n`)
    else progress(text)
    const [largest] = pending
      .flatMap(({ point }) => point.cost ?? [])
      .sort((one, other) => other.memoryBytes - one.memoryBytes)
    if (largest && !onGrid)
      for (const warning of checkFit('the largest run', largest, memoryOfMachine(), force)) progress(warning)
  }

  async #runHere(pending: readonly Run[], children: Children, display: SweepProgress): Promise<void> {
    // Runs with the same seed would all grow the same grid at once, instead of reusing it.
    const ordered = this.#flags.reuse ? [...Map.groupBy(pending, ({ point }) => point).values()].flat() : pending
    await runPool(ordered, this.#capacity, async (run) => {
      display.start(run)
      const outcome = await runInChild(run, this.#entry, children, (phase) => display.notePhase(run, phase))
      // Runs that are killed because the sweep has failed are not worth reporting.
      if (children.isClosed) return outcome
      this.#keys.requireUnchanged()
      this.#record(run, outcome, display)
      return outcome
    })
  }

  async #runOnGrid(pending: readonly Run[], children: Children, display: SweepProgress): Promise<void> {
    const { where, memory, time, jobs, fresh } = this.#flags
    const job = { where, memory, time, jobCount: jobs === undefined ? undefined : this.#capacity.jobCount }
    const name = `job-${hash('sha256', JSON.stringify([job, this.#runs.map(({ key }) => key).sort()]))}`
    if (fresh || pending.length === 0) this.#store.remove(name)
    await new GridSweep(pending, {
      ...job,
      entry: this.#entry,
      folder: join(this.#store.directory, name),
      globals: daemonFlagsIn(this.#flags),
      children,
      progress: (text) => display.print(text),
      onPacked: () => this.#keys.requireUnchanged(),
      onOutcome: (run, outcome) => this.#record(run, outcome, display),
      onJob: (id) => {
        this.#session.interruption = `${RESUME_NOTE}\nthe job keeps running; stop it with \`roost cancel ${id}\``
        display.print(`following array job ${id}; if it waits, see \`roost why ${id}\``)
      },
    }).run()
  }

  #record(run: Run, outcome: Outcome, display: SweepProgress): void {
    if ('values' in outcome) this.#store.write(run.key, outcome)
    this.#outcomes.set(run.key, outcome)
    display.finish(run, outcome)
  }

  /** Writes all outputs, and then throws if any run failed. */
  async #report(summary: Summary, counts: object): Promise<void> {
    const { csv, runsCsv: runsFile, report, json, metric: metrics = [] } = this.#flags
    const { scenario, axes, fixed, seeds, failures, paths } = summary
    if (csv !== undefined) writeOutput(csv, meansCsv(summary))
    if (runsFile !== undefined) writeOutput(runsFile, runsCsv(summary))
    const finished = this.#runs.map((run) => ({ task: run.task, outcome: this.#outcomes.get(run.key)! }))
    const experiment = experimentOf(this.#sweep, finished, { version: this.#session.version, metrics })
    if (this.#flags.experiment !== undefined) writeOutput(this.#flags.experiment, experimentText(experiment))
    const outlineOf = (isFull: boolean): Outline => {
      const own = sweepOutline(summary, { metrics, isFull })
      const differences = this.#recorded ? reproductionWarnings(this.#recorded, experiment) : []
      return { ...own, warnings: [...differences, ...own.warnings], experiment: experimentText(experiment) }
    }
    if (report !== undefined) await writePage(report, outlineOf(true))
    const outline = outlineOf(false)
    const reproduced = this.#recorded && isReproduced(this.#recorded, experiment)
    if (reproduced) progress('the results equal those that the experiment file records')
    const { findings, warnings, replay } = outline
    for (const warning of warnings) progress(`warning: ${warning}`)
    const points = summary.points.map(({ results, ...point }) => ({ runs: results.size, ...point }))
    const document = {
      scenario: scenario.name,
      vary: axes,
      settings: fixed,
      seeds,
      ...counts,
      replay,
      experiment,
      reproduced,
      findings,
      warnings,
      points,
      failures,
    }
    process.stdout.write(json ? `${JSON.stringify(document)}\n` : textOf(outline))
    if (failures.length > 0)
      throw new RoostError('SWEEP_FAILED', `${failures.length} of ${this.#runs.length} runs failed`)
    const unknown = metrics.find((path) => !paths.includes(path))
    if (unknown !== undefined) throw unknownMetric(unknown, paths)
  }
}

function unknownMetric(path: string, known: readonly string[]): RoostError {
  const guess = known.find((other) => other.startsWith(path)) ?? nearest(path, known)
  return new RoostError('USAGE', `--metric: the runs have no number named ${path}`, {
    hint: guess
      ? `did you mean ${guess}?`
      : 'use a name from the column `metric` of --csv, such as selection.findMs.p99',
  })
}
