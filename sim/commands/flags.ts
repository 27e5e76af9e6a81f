import type { Command } from 'commander'
import { RoostError } from '../../overlay/error/index.ts'
import type { Codec } from '../engine/index.ts'
import { SCENARIOS } from '../scenario/index.ts'
import { type GivenSettings, SETTING_NAMES, SETTINGS } from '../settings.ts'
import type { Task } from '../sweep/index.ts'

/** Dependencies that are injected because the simulator may not import the daemon. */
export interface SimCommandHost {
  /** Loads the daemon's codec, for `--codec`. */
  readonly loadCodec?: () => Promise<Codec>
  /** The script that Node.js runs for `roost`, with which a sweep starts its runs. Default: this process's script. */
  readonly entry?: string
  /** The version of roost, which experiment files record. */
  readonly version?: string
}

export interface Session extends SimCommandHost {
  /** What to print on Ctrl-C. */
  interruption: string
}

/** The flags that `run` and `sweep` share. */
export interface ScenarioFlags extends GivenSettings {
  readonly nodes?: string
  readonly seed?: string
  readonly strict: boolean
  readonly codec: boolean
  readonly json: boolean
  readonly report?: string
  readonly experiment?: string
  readonly csv?: string
  readonly dryRun?: true
  readonly force?: true
}

export function addScenarioFlags(command: Command, alternatives = 'the path of a module'): Command {
  command
    .argument('<scenario>', `one of ${[...SCENARIOS.keys()].join(', ')}, or ${alternatives}`)
    .option('--report <file>', 'write an HTML report with plots to this file')
    .option('--experiment <file>', 'write the YAML file with which `roost sim sweep` reproduces the results')
    .option('--dry-run', 'check the settings and estimate time and memory, without running')
    .option('--force', "run even if the estimate exceeds this machine's memory")
    .optionsGroup('Settings (write a share as 0.01 or 1%):')
    .option('--nodes <count>', 'number of nodes (default: depends on the scenario)')
  for (const name of SETTING_NAMES) command.option(`--${name} <${SETTINGS[name].value}>`, SETTINGS[name].help)
  return command
    .option('--strict', 'check the size of every message, freeze it and validate it on arrival', false)
    .option('--codec', 'encode and decode every message as real daemons do', false)
}

export function givenIn(flags: ScenarioFlags): GivenSettings {
  return Object.fromEntries(
    SETTING_NAMES.filter((name) => flags[name] !== undefined).map((name) => [name, flags[name]]),
  )
}

export function modeIn({ strict, codec }: ScenarioFlags): Task['mode'] {
  if (strict && codec) throw usage('--codec includes the checks of --strict; use only one of them')
  return codec ? 'codec' : strict ? 'strict' : 'plain'
}

export function examples(...commands: string[]): string {
  return ['\nExamples:', ...commands.map((command) => `  roost sim ${command}`)].join('\n')
}

export function usage(message: string, command = 'run'): RoostError {
  return new RoostError('USAGE', message.replace(/^error: /, ''), { hint: `see \`roost sim help ${command}\`` })
}
