import { shape } from '../../overlay/env/index.ts'
import { nearest, RoostError } from '../../overlay/error/index.ts'
import { callable, checkDefinition, loadDefault, moduleFileOf, splitParameters } from '../modules.ts'
import { central } from './central.ts'
import { full } from './full/full.ts'
import type { DiscoveryProtocol } from './protocol.ts'
import { randomWalk } from './random-walk.ts'
import { ROOST_PARAMETERS, type RoostParameter, type Tuning, tuningFor } from './roost.ts'
import { xtreemos } from './xtreemos/xtreemos.ts'

/** A protocol with a value for each of its parameters. */
export interface ChosenProtocol {
  readonly definition: DiscoveryProtocol
  readonly parameters: Readonly<Record<string, number>>
}

const BASELINES: readonly DiscoveryProtocol[] = [xtreemos, randomWalk, central, full]

export const PROTOCOL_NAMES: readonly string[] = ['roost', ...BASELINES.map(({ name }) => name)]

const NAME_CHARS_MAX = 256
const LIST_COUNT_MAX = 64
const readRange = shape.record({ default: shape.real, min: shape.real, max: shape.real })
const PROTOCOL_FIELDS = {
  setup: callable,
  name: shape.text(NAME_CHARS_MAX),
  parameters: shape.optional(shape.table(readRange, { countMax: LIST_COUNT_MAX, keyCharsMax: NAME_CHARS_MAX })),
  queryWires: shape.optional(shape.list(shape.text(NAME_CHARS_MAX), LIST_COUNT_MAX)),
  timeoutMs: shape.optional(shape.integer(1, 86_400_000)),
  // Queries start at nodes that have been up for two cycles, so fewer would change which nodes ask.
  settleCycles: shape.optional(shape.integer(2, 10_000)),
}

/** Returns its argument, typed as a protocol. Throws `USAGE` if a field is missing, unknown or invalid. */
export function defineProtocol<Parameter extends string = never>(
  protocol: DiscoveryProtocol<Parameter>,
): DiscoveryProtocol<Parameter> {
  checkDefinition('protocol', protocol, PROTOCOL_FIELDS)
  return protocol
}

/**
 * Parses `--protocol`: a name or a module, followed by any number of `:parameter=value`. If `supplied` is given, it is
 * the protocol that the name refers to. Throws `USAGE`.
 */
export function readProtocol(text: string, supplied?: DiscoveryProtocol): ChosenProtocol | 'roost' {
  const { name, assignments } = splitParameters(text)
  if (name === 'roost' && supplied === undefined) {
    readParameters({ name, parameters: ROOST_PARAMETERS }, assignments)
    return 'roost'
  }
  const definition = supplied ?? findProtocol(name)
  return { definition, parameters: readParameters(definition, assignments) }
}

/** Parses the parameters of `--protocol roost`. Throws `USAGE` for one that is not `used`, if a scenario lists those. */
export function readTuning(text: string, used?: readonly RoostParameter[]): Tuning {
  const { name, assignments } = splitParameters(text)
  const idle = used && assignments.find(([parameter]) => !used.includes(parameter as RoostParameter))
  if (idle)
    throw new RoostError('USAGE', `${idle[0]} has no effect in this scenario`, { hint: `it uses ${used.join(', ')}` })
  return tuningFor(readParameters({ name, parameters: ROOST_PARAMETERS }, assignments))
}

/** Lists the parameters of the protocol that a value of `--protocol` names. Throws `USAGE` if there is no such protocol. */
export function parameterNames(text: string): string[] {
  const { name } = splitParameters(text)
  return Object.keys(name === 'roost' ? ROOST_PARAMETERS : (findProtocol(name).parameters ?? {}))
}

function findProtocol(name: string): DiscoveryProtocol {
  if (moduleFileOf(name) !== undefined) return loadDefault<DiscoveryProtocol>(name, defineProtocol)
  const baseline = BASELINES.find((each) => each.name === name)
  if (baseline !== undefined) return baseline
  const guess = nearest(name, PROTOCOL_NAMES)
  const choices = `use ${PROTOCOL_NAMES.join(', ')} or a module such as ./mine.mjs; set parameters as in random-walk:walkers=8`
  throw new RoostError('USAGE', `unknown protocol "${name}"`, {
    hint: guess === undefined ? choices : `did you mean ${guess}?`,
  })
}

function readParameters(
  { name: protocol, parameters = {} }: Pick<DiscoveryProtocol, 'name' | 'parameters'>,
  assignments: readonly (readonly [string, string])[],
): Record<string, number> {
  const ranges = new Map(Object.entries(parameters))
  const values = Object.fromEntries([...ranges].map(([name, range]) => [name, range.default]))
  const defaults = Object.entries(values).map((pair) => pair.join('='))
  const hint = ranges.size === 0 ? 'it takes no parameters' : `the defaults are ${[protocol, ...defaults].join(':')}`
  for (const [name, text] of assignments) {
    const range = ranges.get(name)
    if (range === undefined) throw new RoostError('USAGE', `${protocol} has no parameter "${name}"`, { hint })
    const { min, max, isReal = false } = range
    const value = text.trim() === '' ? Number.NaN : Number(text)
    if (!(value >= min && value <= max && (isReal || Number.isInteger(value))))
      throw new RoostError(
        'USAGE',
        `${name}: "${text}" is not a ${isReal ? '' : 'whole '}number from ${min} to ${max}`,
        { hint },
      )
    values[name] = value
  }
  return values
}
