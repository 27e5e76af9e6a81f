import type { Command } from 'commander'
import { SCENARIOS } from '../scenario/index.ts'
import { findScenario, readCount } from '../settings.ts'
import { axisText, type Experiment, readAxes, RUN_COUNT_MAX, splitAxis, type Sweep } from '../sweep/index.ts'
import { addScenarioFlags, examples, givenIn, modeIn, type ScenarioFlags, usage } from './flags.ts'

export interface SweepFlags extends ScenarioFlags {
  readonly vary?: readonly string[]
  readonly seeds?: string
  readonly metric?: readonly string[]
  readonly runsCsv?: string
  readonly jobs?: string
  readonly state?: string
  readonly fresh?: true
  readonly onGrid?: true
  readonly where?: string
  readonly memory?: string
  readonly time?: string
  readonly data?: string
  readonly config?: string
  readonly context?: string
}

/** The global flags of `roost` that select the daemon for `--on-grid`. */
const DAEMON_FLAGS = ['data', 'config', 'context'] as const

export function declareSweep(program: Command): Command {
  for (const name of DAEMON_FLAGS) program.addOption(program.createOption(`--${name} <value>`).hideHelp())
  const sweep = program
    .command('sweep')
    .summary('run a scenario with many settings and seeds, and report means with confidence intervals')
    .description(
      'run every combination of the varied settings with several seeds, and report means with 95% confidence intervals; repeat the command to resume',
    )
    .option(
      '--vary <name=values>',
      'a setting or protocol parameter and its comma-separated values, for example churn=0,1%,5% (repeatable)',
      collect,
    )
    .option('--seeds <count>', 'number of seeds for each combination (default: 5)')
    .option('--seed <number>', 'the first seed (default: 1)')
    .option('-j, --jobs <count>', 'most runs at a time (default: one per core, as far as memory allows)')
    .option('--state <directory>', 'where finished runs are saved (default: ~/.cache/roost/sweeps)')
    .option('--fresh', 'discard the saved runs of this sweep first')
    .option('--metric <name>', 'a result to lead with and plot, for example selection.findMs.p99 (repeatable)', collect)
    .option('--csv <file>', 'write the mean and interval of every result to this file')
    .option('--runs-csv <file>', "write each run's results to this file")
  return addScenarioFlags(sweep, 'the path of a module or an experiment file')
    .optionsGroup('Grid:')
    .option('--on-grid', 'run as an array job on your grid')
    .option('--where <expression>', 'use only nodes that match this expression')
    .option('--memory <size>', 'memory to allocate to each run (default: twice the largest estimate)')
    .option('--time <duration>', 'time limit for each run')
    .addHelpText(
      'after',
      examples(
        'sweep churn --vary churn=0,1%,5% --vary nodes=500,2000 --seeds 5 --csv churn.csv --report churn.html',
        'sweep selection --nodes 500 --vary cellSize=32,64,128',
        'sweep selection --vary protocol=roost,xtreemos,random-walk,central --on-grid',
        'sweep experiment.yaml --report again.html',
      ),
    )
}

export function readSweep(name: string, flags: SweepFlags): Sweep {
  for (const flag of ['where', 'memory', 'time'] as const)
    if (flags[flag] !== undefined && !flags.onGrid) throw usage(`--${flag} requires --on-grid`, 'sweep')
  const scenario = findScenario(SCENARIOS, name)
  const fixed: Record<string, string> = { ...(flags.nodes !== undefined && { nodes: flags.nodes }), ...givenIn(flags) }
  // Each seed grows another grid, so a sweep always needs a directory.
  if (fixed['reuse']) fixed['reuse'] = fixed['reuse'].replace(/\/?$/, '/')
  const length = readCount('--seeds', flags.seeds ?? '5', { min: 1, max: RUN_COUNT_MAX })
  const first = readCount('--seed', flags.seed ?? '1', { min: 0, max: Number.MAX_SAFE_INTEGER - length })
  const seeds = Array.from({ length }, (_, at) => first + at)
  return { scenario, fixed, seeds, axes: readAxes(flags.vary ?? [], scenario, fixed), mode: modeIn(flags) }
}

/** Adds an experiment's settings to the flags. A flag or `--vary` replaces what the file says about the same setting. */
export function withExperiment(flags: SweepFlags, experiment: Experiment): SweepFlags {
  const { scenario, settings = {}, vary = {}, seed, seeds, mode, metrics } = experiment
  const defaults: Readonly<Record<string, string>> = findScenario(SCENARIOS, scenario).settings
  const varied = (flags.vary ?? []).map((text) => splitAxis(text).name)
  const overridden = [...Object.keys(givenIn(flags)), ...(flags.nodes === undefined ? [] : ['nodes']), ...varied]
  const isFree = (name: string): boolean => !overridden.includes(name)
  // A default is left unstated, because a point to which it does not apply would refuse it.
  const fixed = Object.entries(settings).filter(([name, text]) => isFree(name) && text !== defaults[name])
  const axes = Object.entries(vary).filter(([name]) => isFree(name))
  return {
    ...Object.fromEntries(fixed),
    ...(seed !== undefined && { seed }),
    ...(seeds !== undefined && { seeds }),
    ...(metrics !== undefined && { metric: metrics }),
    ...flags,
    ...(!flags.strict && !flags.codec && { strict: mode === 'strict', codec: mode === 'codec' }),
    vary: [...axes.map(([name, values]) => axisText({ name, values })), ...(flags.vary ?? [])],
  }
}

export function daemonFlagsIn(flags: SweepFlags): string[] {
  return DAEMON_FLAGS.flatMap((name) => (flags[name] === undefined ? [] : [`--${name}=${flags[name]}`]))
}

function collect(value: string, before: readonly string[] = []): string[] {
  return [...before, value]
}
