import { nearest, RoostError } from '../../overlay/error/index.ts'
import { type Cost, estimateCost } from '../estimate/index.ts'
import { splitParameters } from '../modules.ts'
import { parameterNames } from '../protocols/index.ts'
import type { Scenario } from '../scenario/index.ts'
import { startCount } from '../scenario/phases/churn.ts'
import { type GivenSettings, readNodes, readSettings, settingsInForce } from '../settings.ts'
import { plainValue } from '../share.ts'
import { fileIn, refusePipes } from './inputs.ts'

/** The limit on a sweep's runs, which is also the largest array job. */
export const RUN_COUNT_MAX = 10_000

/** One `--vary`. */
export interface Axis {
  readonly name: string
  readonly values: readonly string[]
}

/** The parameters of one run, as sent to a worker. */
export interface Task {
  readonly scenario: string
  readonly nodes: number
  readonly seed: number
  readonly given: GivenSettings
  readonly mode: 'plain' | 'strict' | 'codec'
}

/** One combination of the varied settings. */
export interface Point {
  readonly values: Readonly<Record<string, string>>
  readonly task: Omit<Task, 'seed'>
  readonly cost: Cost | undefined
}

export interface Sweep {
  readonly scenario: Scenario
  readonly axes: readonly Axis[]
  /** The flags that all runs share, including `nodes`. */
  readonly fixed: Readonly<Record<string, string>>
  readonly seeds: readonly number[]
  readonly mode: Task['mode']
}

/** Parses the `--vary` flags. Throws `USAGE` for unknown, repeated or fixed settings, and repeated or empty values. */
export function readAxes(texts: readonly string[], scenario: Scenario, fixed: Sweep['fixed']): Axis[] {
  const varied = texts
    .map(splitAxis)
    .find(({ name }) => name === 'protocol')
    ?.values?.filter(Boolean)
  const protocols =
    scenario.settings.protocol === undefined ? [] : (varied ?? [fixed['protocol'] ?? defaultProtocol(scenario)])
  const settings = ['nodes', ...Object.keys(scenario.settings).filter((name) => name !== 'reuse')]
  const axes: Axis[] = []
  for (const text of texts) {
    const refusal = (problem: string, hint: string): RoostError =>
      new RoostError('USAGE', `--vary ${text}: ${problem}`, { hint })
    const { name, values } = splitAxis(text)
    if (values === undefined) throw refusal('expected NAME=VALUE,VALUE', 'for example, --vary nodes=500,2000')
    if (/^seeds?$/.test(name)) throw refusal('seeds are not a setting', 'use --seeds COUNT, and --seed for the first')
    const names = settings.includes(name) ? settings : [...new Set([...settings, ...protocols.flatMap(parameterNames)])]
    if (!names.includes(name)) {
      const guess = nearest(name, names)
      throw refusal(
        `the scenario ${scenario.name} has no setting "${name}"`,
        guess ? `did you mean ${guess}?` : `you can vary ${names.join(', ')}`,
      )
    }
    if (name in fixed) throw refusal(`--${name} is also given`, 'remove one of them')
    if (axes.some((axis) => axis.name === name))
      throw refusal(`${name} is varied twice`, 'list all its values in one --vary')
    const setter = protocols.find((protocol) => splitParameters(protocol).assignments.some(([set]) => set === name))
    if (setter && !settings.includes(name)) throw refusal(`${setter} also sets ${name}`, 'remove one of them')
    if (values.includes('')) throw refusal('a value is empty', 'separate the values by single commas, without spaces')
    const twice = values.find((value, at) => values.findIndex((other) => plainValue(other) === plainValue(value)) < at)
    if (twice !== undefined) throw refusal(`${twice} repeats another value`, 'list each value once')
    axes.push({ name, values })
  }
  return axes
}

/** Formats an axis as the value of `--vary`. */
export function axisText({ name, values }: Axis): string {
  return `${name}=${values.map((value) => value.replaceAll(',', '\\,')).join()}`
}

export function splitAxis(text: string): { readonly name: string; readonly values: string[] | undefined } {
  const [, name = '', list] = /^(?:--)?([^=]+?)\s*=(.*)$/s.exec(text) ?? []
  return { name, values: list?.split(/(?<!\\),/).map((value) => value.replaceAll('\\,', ',').trim()) }
}

function defaultProtocol({ settings }: Scenario): string {
  return settings.protocol || 'roost'
}

/**
 * Adds a point's values to the fixed flags. Those that are not settings become parameters of `--protocol`, if it has
 * them. A protocol without a varied parameter thus has the same task at each of its values.
 */
function flagsOf(scenario: Scenario, fixed: Sweep['fixed'], values: Point['values']): Record<string, string> {
  const isSetting = ([name]: [string, string]): boolean => name === 'nodes' || Object.hasOwn(scenario.settings, name)
  const flags = { ...fixed, ...Object.fromEntries(Object.entries(values).filter(isSetting)) }
  for (const [name, value] of Object.entries(values).filter((entry) => !isSetting(entry))) {
    const protocol = flags['protocol'] ?? defaultProtocol(scenario)
    if (parameterNames(protocol).includes(name)) flags['protocol'] = `${protocol}:${name}=${value}`
  }
  return flags
}

/** Returns a value of an axis at which another axis has an effect: for a parameter, the first protocol that has it. */
export function firstAffected({ name, values }: Axis, varied: Axis, scenario: Scenario): string {
  const isParameter = name === 'protocol' && varied.name !== 'nodes' && !Object.hasOwn(scenario.settings, varied.name)
  return values.find((value) => !isParameter || parameterNames(value).includes(varied.name))!
}

/** Lists all combinations, with the last axis changing fastest. Throws `USAGE` if any of them is invalid. */
export function pointsOf({ scenario, axes, fixed, seeds, mode }: Sweep): Point[] {
  const runCount = axes.reduce((count, { values }) => count * values.length, seeds.length)
  if (runCount > RUN_COUNT_MAX)
    throw new RoostError('USAGE', `the sweep has ${runCount} runs, but the limit is ${RUN_COUNT_MAX}`, {
      hint: 'use fewer values or seeds',
    })
  let combinations: Point['values'][] = [{}]
  for (const { name, values } of axes)
    combinations = combinations.flatMap((others) => values.map((value) => ({ ...others, [name]: value })))
  // A module's default settings may name files, which must be hashed and sent like the others.
  const files = Object.fromEntries(Object.entries(scenario.settings).filter(([name, text]) => fileIn(name, text)))
  return combinations.map((values) => {
    try {
      const { nodes: text, ...given } = flagsOf(scenario, { ...files, ...fixed }, values)
      refusePipes(given)
      const nodes = readNodes(scenario, text, given)
      // The size only tunes the generated queries, which takes seconds for a large grid.
      const { settings } = readSettings(scenario, given, { seed: seeds[0]!, nodesCount: 1 })
      startCount({ nodesCount: nodes, settings })
      const size = { scenario: scenario.name, nodes }
      const cost = estimateCost({
        ...size,
        settings: settingsInForce(scenario, given),
        jobCount: settings.workload?.length,
        isChecked: mode !== 'plain',
      })
      return { values, task: { ...size, given, mode }, cost }
    } catch (cause) {
      if (!(cause instanceof RoostError) || axes.length === 0) throw cause
      cause.message = `at ${pointText(values)}: ${cause.message}`
      throw cause
    }
  })
}

/** Returns the settings that are the same in all runs, including defaults. */
export function sharedSettings({ scenario, axes, fixed }: Sweep): Record<string, string> {
  const isVaried = (flag: string): boolean => axes.some(({ name }) => name === flag)
  const settings = Object.entries({
    // Each shape has its own size.
    ...(!isVaried('shape') && { nodes: String(readNodes(scenario, undefined, fixed)) }),
    ...settingsInForce(scenario, fixed),
    ...fixed,
  })
  return Object.fromEntries(settings.filter(([flag]) => !isVaried(flag)))
}

/** Formats settings as `churn=0.01 nodes=500`. */
export function pointText(values: Readonly<Record<string, string | number>>): string {
  return Object.entries(values)
    .map((pair) => pair.join('='))
    .join(' ')
}
