import { randomBytes } from 'node:crypto'
import type { Command } from 'commander'
import { asRoostError } from '../../overlay/error/index.ts'
import { checkFit, type Cost, estimateCost, LONG_MS, memoryOfMachine, roughText } from '../estimate/index.ts'
import { play, type PlayOptions, type Report } from '../play.ts'
import { documentOf, outlineOf, plotsCsv, textOf, valuesOf } from '../report/index.ts'
import { SCENARIOS } from '../scenario/index.ts'
import { findScenario, readCount, readNodes, readSettings, settingsInForce } from '../settings.ts'
import {
  experimentOf,
  experimentText,
  inputsOf,
  isExperimentFile,
  outcomeLine,
  PHASE_MARKER,
  type Result,
  type Run,
  type Task,
  WORKER_COMMAND,
} from '../sweep/index.ts'
import { addScenarioFlags, examples, givenIn, modeIn, type ScenarioFlags, type SimCommandHost, usage } from './flags.ts'
import { checkOutputs, progress, writeOutput, writePage } from './output.ts'

export function addRun(program: Command, host: SimCommandHost): void {
  const run = program
    .command('run')
    .description('run a scenario; `roost sim list --json` shows the flags and defaults of each one')
    .option(
      '--seed <number>',
      'random seed; the same seed repeats a run exactly (default: a new seed, which is printed)',
    )
    .option('--csv <file>', 'write the data of all plots to this file')
  addScenarioFlags(run)
    .addHelpText(
      'after',
      examples(
        'run massacre --nodes 10000 --kill 50%@10 --seed 7',
        'run selection --population synthetic --want all --report run.html',
        'run jobs --nodes 20 --workload 200 --json',
      ),
    )
    .action((name: string) => runScenario(name, run.optsWithGlobals(), host))
  program
    .command(WORKER_COMMAND, { hidden: true })
    .argument('<run>')
    .action((json: string) => runForSweep(JSON.parse(json) as Run, host))
}

async function runScenario(name: string, flags: ScenarioFlags, host: SimCommandHost): Promise<void> {
  if (isExperimentFile(name))
    throw usage(`${name} is not a scenario; run an experiment file with \`roost sim sweep\``, 'sweep')
  const scenario = findScenario(SCENARIOS, name)
  const seed =
    flags.seed === undefined
      ? randomBytes(4).readUInt32LE()
      : readCount('--seed', flags.seed, { min: 0, max: Number.MAX_SAFE_INTEGER })
  const task = {
    scenario: name,
    nodes: readNodes(scenario, flags.nodes, flags),
    seed,
    given: givenIn(flags),
    mode: modeIn(flags),
  }
  const options = await optionsOf(task, host)
  // Generating a large grid's queries takes seconds, so first refuse a size that cannot fit with any settings.
  const least = estimateCost({ ...task, settings: { protocol: flags.protocol }, isChecked: false })
  if (least) checkFit('the run', least, memoryOfMachine(), flags.force ?? false)
  const read = readSettings(scenario, task.given, flags.dryRun ? { seed, nodesCount: 1 } : options)
  checkOutputs({ '--report': flags.report, '--csv': flags.csv, '--experiment': flags.experiment }, inputsOf(task))

  const cost = estimateCost({
    ...task,
    settings: settingsInForce(scenario, task.given),
    jobCount: read.settings.workload?.length,
    isChecked: task.mode !== 'plain',
  })
  if (flags.dryRun)
    process.stdout.write(`${flags.json ? JSON.stringify({ estimate: cost ?? null }) : estimateText(cost)}\n`)
  const warnings = cost ? checkFit('the run', cost, memoryOfMachine(), flags.force ?? false) : []
  if (!flags.dryRun && cost && cost.timeMs >= LONG_MS) progress(estimateText(cost))
  for (const warning of warnings) progress(warning)
  if (flags.dryRun) {
    for (const warning of read.warnings) progress(`warning: ${warning}`)
    return
  }

  const report = await play(scenario, { ...options, read, progress })
  // A sweep keeps its grown grids in a directory.
  const fixed = { nodes: String(task.nodes), ...task.given, ...(task.given.reuse && { reuse: 'grids/' }) }
  const sweep = { scenario, axes: [], fixed, seeds: [seed], mode: task.mode }
  const experiment = experimentOf(sweep, [{ task, outcome: resultOf(report) }], { version: host.version })
  const outline = { ...outlineOf(report, scenario), experiment: experimentText(experiment) }
  try {
    if (flags.experiment !== undefined) writeOutput(flags.experiment, outline.experiment)
    if (flags.csv !== undefined) writeOutput(flags.csv, plotsCsv(outline.plots))
    if (flags.report !== undefined) await writePage(flags.report, outline)
  } finally {
    process.stdout.write(flags.json ? `${JSON.stringify({ experiment, ...documentOf(report) })}\n` : textOf(outline))
  }
}

function estimateText(cost: Cost | undefined): string {
  if (cost === undefined) return 'no estimate: the cost of a module is not known'
  return `estimate: about ${roughText(cost.timeMs, 'ms')} and ${roughText(cost.memoryBytes, 'bytes')} of memory`
}

/** Performs one run of a sweep and prints its outcome. A local worker exits as soon as its sweep has. */
async function runForSweep({ key, task }: Pick<Run, 'key' | 'task'>, host: SimCommandHost): Promise<void> {
  if (process.connected === false) return
  process.once('disconnect', () => process.exit(1))
  // The channel must not keep a run alive that awaits something that never happens.
  process.channel?.unref()
  try {
    const options = { ...(await optionsOf(task, host)), progress: reportPhase }
    process.stdout.write(outcomeLine(key, resultOf(await play(findScenario(SCENARIOS, task.scenario), options))))
  } catch (thrown) {
    const { message, code } = asRoostError(thrown)
    process.stdout.write(outcomeLine(key, { error: `${message} (${code})` }))
    throw thrown
  }
}

/** Passes a progress line to the sweep, if that runs on this machine. The sweep prints warnings itself, at its end. */
function reportPhase(text: string): void {
  if (process.connected && !/^(replay|warning): /.test(text)) process.stdout.write(`\n${PHASE_MARKER}${text}\n`)
}

function resultOf({ sections, traceHash, cpuMs, peakRssBytes, warnings = [] }: Report): Result {
  return { values: valuesOf(sections), traceHash, cpuMs, peakRssBytes, warnings }
}

async function optionsOf(
  { nodes, seed, given, mode }: Task,
  host: SimCommandHost,
): Promise<Omit<PlayOptions, 'progress'>> {
  const codecMode = mode === 'codec' ? await host.loadCodec?.() : mode
  if (codecMode === undefined) throw usage('--codec: no codec is available')
  return { nodesCount: nodes, seed, given, codecMode }
}
