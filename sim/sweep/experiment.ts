/**
 * The experiment file: everything that determines the runs of a sweep, with checksums that show whether a later sweep
 * has reproduced it. Every report carries its own.
 */
import { hash } from 'node:crypto'
import { dirname, isAbsolute, join, relative } from 'node:path'
import { parse, stringify } from 'yaml'
import { shape } from '../../overlay/env/index.ts'
import { RoostError } from '../../overlay/error/index.ts'
import { checkDefinition, refuseUnknown } from '../modules.ts'
import { readInput } from '../population/index.ts'
import { SETTING_NAMES } from '../settings.ts'
import { fileIn, inputsOf, readWithImports } from './inputs.ts'
import type { Outcome, Run } from './outcome.ts'
import { RUN_COUNT_MAX, sharedSettings, type Sweep } from './plan.ts'

/** All values are text, as on the command line. */
export interface Experiment {
  /** The version that ran it. */
  readonly roost?: string | undefined
  readonly scenario: string
  readonly seed?: string
  readonly seeds?: string
  readonly vary?: Readonly<Record<string, readonly string[]>>
  readonly settings?: Readonly<Record<string, string>>
  readonly mode?: Sweep['mode']
  readonly metrics?: readonly string[]
  /** The SHA-256 of each input file and module, by path. */
  readonly inputs?: Readonly<Record<string, string>>
  /** `results` applies only while `design` fits the file, so that the file can be edited. */
  readonly checksums?: { readonly design: string; readonly results: string }
}

const CHECKSUM_CHARS = 16
const TABLE = { countMax: 10_000, keyCharsMax: 4_096 }
const text = shape.text(4_096)
const FIELDS = {
  roost: shape.optional(text),
  scenario: text,
  seed: shape.optional(text),
  seeds: shape.optional(text),
  vary: shape.optional(shape.table(shape.list(text, RUN_COUNT_MAX), TABLE)),
  settings: shape.optional(shape.table(text, TABLE)),
  mode: shape.optional(shape.oneOf('plain', 'strict', 'codec')),
  metrics: shape.optional(shape.list(text, TABLE.countMax)),
  inputs: shape.optional(shape.table(text, TABLE)),
  checksums: shape.optional(shape.record({ design: text, results: text })),
}

export function isExperimentFile(name: string): boolean {
  return /\.(ya?ml|json)$/.test(name)
}

/** Describes a finished sweep. It lists defaults too, because a later version may change them. */
export function experimentOf(
  sweep: Sweep,
  runs: readonly (Pick<Run, 'task'> & { readonly outcome: Outcome })[],
  { version, metrics = [] }: { readonly version: string | undefined; readonly metrics?: readonly string[] | undefined },
): Experiment {
  const { scenario, axes, seeds, mode } = sweep
  const design = {
    scenario: scenario.name,
    seed: String(seeds[0]),
    seeds: String(seeds.length),
    ...(axes.length > 0 && { vary: Object.fromEntries(axes.map(({ name, values }) => [name, values])) }),
    settings: sharedSettings(sweep),
    ...(mode !== 'plain' && { mode }),
  }
  const files = [...readWithImports(runs.flatMap(({ task }) => inputsOf(task)))]
  const inputs = files.map(([path, bytes]) => [relative('.', path), hash('sha256', bytes)] as const)
  const results = runs.map(({ outcome }) => ('values' in outcome ? [outcome.traceHash, outcome.values] : null))
  return {
    roost: version,
    ...design,
    ...(metrics.length > 0 && { metrics }),
    ...(inputs.length > 0 && { inputs: Object.fromEntries(inputs) }),
    checksums: {
      // Directories are left out, so that an experiment can move.
      design: checksumOf(JSON.stringify(design).replaceAll(/[^"]*\//g, '')),
      results: checksumOf(JSON.stringify(results)),
    },
  }
}

function checksumOf(json: string): string {
  return hash('sha256', json).slice(0, CHECKSUM_CHARS)
}

export function experimentText(experiment: Experiment): string {
  return stringify(experiment, { schema: 'failsafe', lineWidth: 0 })
}

/**
 * Reads an experiment file, or the one in a JSON report. Makes its paths relative to the working directory instead of the
 * file. Throws `USAGE`.
 */
export function readExperiment(file: string): Experiment {
  const experiment = parseExperiment(readInput('experiment', file), file)
  const { scenario, settings = {}, vary = {}, inputs = {} } = experiment
  const folder = dirname(file)
  const moved = (path: string): string => (isAbsolute(path) || folder === '.' ? path : `${folder}/${path}`)
  const located = (name: string, value: string): string => (fileIn(name, value) === undefined ? value : moved(value))
  return {
    ...experiment,
    scenario: located('scenario', scenario),
    settings: Object.fromEntries(Object.entries(settings).map(([name, value]) => [name, located(name, value)])),
    vary: Object.fromEntries(
      Object.entries(vary).map(([name, values]) => [name, values.map((value) => located(name, value))]),
    ),
    inputs: Object.fromEntries(
      Object.entries(inputs).map(([path, digest]) => [relative('.', join(moved(path))), digest]),
    ),
  }
}

function parseExperiment(source: string, file: string): Experiment {
  try {
    // The failsafe schema keeps every value as it was typed, such as 1e3 or 010.
    const document = parse(source, { schema: 'failsafe', logLevel: 'error' }) as { readonly experiment?: object } | null
    const experiment = (document?.experiment ?? document) as Experiment
    checkDefinition('experiment', experiment, FIELDS)
    refuseUnknown('experiment.settings', experiment.settings ?? {}, ['nodes', ...SETTING_NAMES])
    return experiment
  } catch (cause) {
    const isTypo = cause instanceof RoostError && cause.message.includes('unknown field')
    throw new RoostError('USAGE', `${file}: ${(cause as Error).message.replace(/:?\n.*/s, '')}`, {
      cause,
      file,
      hint: isTypo ? cause.hint : 'start from the file that `roost sim sweep --experiment FILE` writes',
    })
  }
}

/** Returns whether a sweep gave the recorded results, or undefined if none are recorded for its design. */
export function isReproduced(recorded: Experiment, { checksums }: Experiment): boolean | undefined {
  if (recorded.checksums?.design !== checksums?.design) return undefined
  return recorded.checksums?.results === checksums?.results
}

/** Lists how a sweep differs from the record in the file that it came from. */
export function reproductionWarnings(recorded: Experiment, repeated: Experiment): string[] {
  const warnings = Object.entries(repeated.inputs ?? {})
    .filter(([path, digest]) => (recorded.inputs?.[path] ?? digest) !== digest)
    .map(([path]) => `${path} has changed since the experiment was recorded.`)
  if (isReproduced(recorded, repeated) !== false) return warnings
  const hasOtherVersion = recorded.roost !== undefined && recorded.roost !== repeated.roost
  const versions = hasOtherVersion
    ? ` It was recorded with roost ${recorded.roost}, and this is ${repeated.roost}.`
    : ''
  return [...warnings, `The results differ from those that the experiment file records.${versions}`]
}
