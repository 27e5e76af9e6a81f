import { randomBytes } from 'node:crypto'
import { accessSync, constants, statSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { Command, CommanderError } from 'commander'
import { asRoostError, EXIT, RoostError } from '../overlay/error/index.ts'
import type { Codec } from './engine/index.ts'
import { play } from './play.ts'
import { documentOf, linesOf } from './report/index.ts'
import { SCENARIOS, type SettingName } from './scenario/index.ts'
import { findScenario, type GivenSettings, readCount, SETTING_NAMES, SETTINGS } from './settings.ts'

/** Dependencies that are injected because the simulator may not import the daemon. */
export interface SimCommandHost {
  /** Loads the daemon's codec, for `--codec`. */
  readonly loadCodec?: () => Promise<Codec>
}

/**
 * Runs `roost sim`. Results go to stdout and progress to stderr. Returns the exit status: 1 if an invariant was
 * violated, 2 if the command line or an input file is invalid. Ctrl-C exits with 130.
 */
export async function runSimCommand(args: readonly string[], host: SimCommandHost = {}): Promise<number> {
  const program = new Command('roost sim')
    .description("simulate roost's protocols under failures, on virtual time and reproducibly from a seed")
    .option('--json', 'print one JSON document instead of text', false)
    .configureHelp({ showGlobalOptions: true })
    .addHelpText('after', examples('list', 'run smoke'))
    .exitOverride()
    .configureOutput({ outputError: () => {} })
  addRun(program, host)
  program
    .command('list')
    .description('list the scenarios')
    .addHelpText('after', examples('list', 'list --json'))
    .action(() => listScenarios(program.opts()))
  process.once('SIGINT', endInterrupted)
  try {
    await program.parseAsync(args, { from: 'user' })
    return EXIT.ok
  } catch (thrown) {
    if (thrown instanceof CommanderError && thrown.exitCode === 0) return EXIT.ok
    if (thrown instanceof CommanderError && thrown.code === 'commander.help') return EXIT.usage
    return reportError(
      thrown instanceof CommanderError ? usage(thrown.message) : asRoostError(thrown),
      args.includes('--json'),
    )
  } finally {
    process.off('SIGINT', endInterrupted)
  }
}

function addRun(program: Command, host: SimCommandHost): void {
  const run = program
    .command('run')
    .argument('<scenario>', `one of ${[...SCENARIOS.keys()].join(', ')}`)
    .description('run a scenario; `roost sim list --json` shows the flags and defaults of each one')
    .option('--nodes <count>', 'number of nodes (default: depends on the scenario)')
    .option(
      '--seed <number>',
      'random seed; the same seed repeats a run exactly (default: a new seed, which is printed)',
    )
  for (const name of SETTING_NAMES) run.option(`--${name} <${SETTINGS[name].value}>`, SETTINGS[name].help)
  run
    .option('--strict', 'check the size of every message, freeze it and validate it on arrival', false)
    .option('--codec', 'encode and decode every message as real daemons do', false)
    .option('--report <file>', 'write an HTML report with plots to this file')
    .addHelpText(
      'after',
      examples(
        'run massacre --nodes 10000 --kill 0.5@10 --seed 7',
        'run selection --population synthetic --want all --report run.html',
        'run jobs --nodes 20 --workload 200 --json',
      ),
    )
    .action((name: string) => runScenario(name, run.optsWithGlobals(), host))
}

function examples(...commands: string[]): string {
  return ['\nExamples:', ...commands.map((command) => `  roost sim ${command}`)].join('\n')
}

interface RunFlags extends GivenSettings {
  readonly nodes?: string
  readonly seed?: string
  readonly strict: boolean
  readonly codec: boolean
  readonly json: boolean
  readonly report?: string
}

async function runScenario(name: string, flags: RunFlags, host: SimCommandHost): Promise<void> {
  const scenario = findScenario(SCENARIOS, name)
  const nodesCount =
    flags.nodes === undefined ? scenario.nodes.default : readCount('--nodes', flags.nodes, scenario.nodes)
  const seed =
    flags.seed === undefined ? freshSeed() : readCount('--seed', flags.seed, { min: 0, max: Number.MAX_SAFE_INTEGER })
  const codecMode = await chooseCodecMode(flags, host)
  if (flags.report !== undefined) refuseUnwritable(flags.report)
  const report = await play(scenario, { nodesCount, seed, codecMode, given: givenIn(flags), progress })
  if (flags.report !== undefined) {
    // Load the plotting library only if a report is requested.
    const { pageOf } = await import('./report/page.ts')
    writeFileSync(flags.report, pageOf(report, scenario))
    progress(`wrote ${flags.report}`)
  }
  process.stdout.write(flags.json ? `${JSON.stringify(documentOf(report))}\n` : linesOf(report, scenario))
}

function listScenarios({ json }: { readonly json: boolean }): void {
  const scenarios = [...SCENARIOS.values()].map(({ name, summary, nodes, settings }) => ({
    name,
    summary,
    nodes: nodes.default,
    nodesMin: nodes.min,
    nodesMax: nodes.max,
    settings,
  }))
  if (json) process.stdout.write(`${JSON.stringify({ scenarios })}\n`)
  else for (const { name, summary } of scenarios) process.stdout.write(`${name.padEnd(NAME_CHARS)}${summary}\n`)
}
const NAME_CHARS = 14

function givenIn(flags: RunFlags): GivenSettings {
  const given: Partial<Record<SettingName, string>> = {}
  for (const name of SETTING_NAMES) if (flags[name] !== undefined) given[name] = flags[name]
  return given
}

async function chooseCodecMode(flags: RunFlags, host: SimCommandHost): Promise<'plain' | 'strict' | Codec> {
  if (flags.strict && flags.codec) throw usage('--codec includes the checks of --strict; use only one of them')
  if (!flags.codec) return flags.strict ? 'strict' : 'plain'
  if (host.loadCodec === undefined) throw usage('--codec: no codec is available')
  return await host.loadCodec()
}

/** Throws `USAGE` if the report cannot be written, so that a long run is not wasted. */
function refuseUnwritable(file: string): void {
  try {
    accessSync(dirname(file), constants.W_OK)
    if (statSync(file, { throwIfNoEntry: false })?.isFile() === false) throw new Error('not a regular file')
  } catch (cause) {
    throw new RoostError('USAGE', `--report: cannot write ${file}`, {
      cause,
      hint: 'choose a file in a directory that you can write to',
    })
  }
}

function usage(message: string): RoostError {
  return new RoostError('USAGE', message.replace(/^error: /, ''), { hint: 'see `roost sim help run`' })
}

function freshSeed(): number {
  return randomBytes(4).readUInt32LE()
}

function progress(text: string): void {
  process.stderr.write(`${text}\n`)
}

function reportError(error: RoostError, json: boolean): number {
  process.stderr.write(json ? `${JSON.stringify(error)}\n` : `roost: ${error.message} (${error.code})\n${error.hint}\n`)
  return error.exitCode
}

function endInterrupted(): void {
  process.stderr.write('interrupted\n')
  process.exit(EXIT.interrupted)
}
