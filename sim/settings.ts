import { parseUnitDurationMs, sizeFlagBytes } from '../lib/terminal/index.ts'
import { nearest, RoostError } from '../overlay/error/index.ts'
import { SAMPLING_ATTACKS, type AttackName } from './adversary/index.ts'
import { compressChurn, readChurn } from './churn/index.ts'
import { type NetworkOptions, parseLatency, type UplinkOptions } from './engine/index.ts'
import { matrixFileOf, readLatencyMatrix } from './latency-matrix.ts'
import { loadDefault, moduleFileOf } from './modules.ts'
import { type Population, readInput, readPopulation } from './population/index.ts'
import { type DiscoveryProtocol, PROTOCOL_NAMES, readProtocol, readTuning } from './protocols/index.ts'
import { generateQueries, readQueries, readWant, type SimulatedQuery } from './queries/index.ts'
import type { Scenario, SettingName, Settings } from './scenario/index.ts'
import { checkedScenario } from './scenario/custom.ts'
import { LAB_SHAPE_NAMES, LAB_SHAPES, type LabShape } from './scenario/lab/shapes.ts'
import { readReuse } from './scenario/reuse/reuse.ts'
import { attributeWarnings, sizeWarnings, TCP_LOSS_WARNING } from './scenario/warnings.ts'
import { parseBitRate, parseShare } from './share.ts'
import { readingWarnings, readWorkload, syntheticWorkload } from './workload/index.ts'

/** The scenario flags of `roost sim run`, with their help texts. */
export const SETTINGS: Readonly<Record<SettingName, { readonly value: string; readonly help: string }>> = {
  cycles: { value: 'count', help: 'length of the measurement, in gossip cycles of 5 s' },
  churn: {
    value: 'how',
    help: 'node churn: a SHARE replaced per cycle, a measured SYSTEM, pareto:shape=2:up=1h, or a FILE of distributions or sessions',
  },
  speedup: { value: 'factor', help: 'replay the sessions of --churn this many times faster' },
  session: { value: 'duration', help: 'mean time until a machine leaves for good, for example 2h' },
  kill: { value: 'share@cycle', help: 'kill a share of the nodes at once, for example 0.5@10' },
  changes: {
    value: 'share[:names]',
    help: 'share of the nodes that get new attributes in each cycle, for example 5% or 5%:Cores+Gpus',
  },
  population: {
    value: 'machines',
    help: 'machine attributes: synthetic, uniform:D (D random attributes), or a FILE.csv',
  },
  queries: { value: 'which', help: 'a COUNT of queries to generate, or a FILE.jsonl' },
  constrain: { value: 'count', help: 'number of attributes that each generated query constrains' },
  share: { value: 'share', help: 'share of the nodes that match each generated query' },
  want: { value: 'count', help: 'number of nodes that each query asks for, or "all"' },
  lookups: { value: 'count', help: 'number of job and application lookups' },
  attackers: {
    value: 'share[:attack]',
    help: `share of hostile nodes, and their attack: ${SAMPLING_ATTACKS.join(', ')}`,
  },
  latency: {
    value: 'model',
    help: 'message delay in ms: constant:MS, uniform:MIN-MAX, coordinates:MEAN (by distance), or a FILE of round-trip times',
  },
  loss: { value: 'share', help: 'share of messages that are dropped' },
  connections: {
    value: 'model',
    help: 'instant (the default), or tcp: new peers cost a handshake, and dead nodes are silent',
  },
  uplink: { value: 'rate', help: 'rate at which each node can send, for example 10Mbit, or unlimited (the default)' },
  buffer: { value: 'size', help: 'bytes that may wait for an --uplink before messages are dropped (default: 1MB)' },
  workload: { value: 'jobs', help: 'a COUNT of jobs to generate, or a FILE.swf in Standard Workload Format' },
  runtime: { value: 'duration', help: 'run time of each job, for example 10m' },
  copies: { value: 'count', help: 'replicas of each job log: 1, 3 or 5' },
  faults: { value: 'share', help: 'share of the nodes that suffer a fault in each cycle' },
  shape: { value: 'name', help: `machines of a lab: ${LAB_SHAPE_NAMES.join(', ')}` },
  discovery: {
    value: 'how',
    help: 'gossip (the real protocols) or oracle (a much faster stand-in)',
  },
  start: { value: 'how', help: 'grown (from a few hundred nodes) or established (all nodes start with full tables)' },
  protocol: {
    value: 'name',
    help: `discovery protocol to measure: ${PROTOCOL_NAMES.join(', ')}, or your own MODULE.mjs; set parameters as in roost:cellSize=64`,
  },
  reuse: {
    value: 'path',
    help: 'start from the grid saved in this FILE or DIRECTORY/; if it is missing, grow and save it',
  },
}

export const SETTING_NAMES = Object.keys(SETTINGS) as readonly SettingName[]

/** Unparsed settings from the command line, by name. */
export type GivenSettings = Readonly<Partial<Record<SettingName, string>>>

/** The parsed and validated settings of a run. */
export interface ReadSettings {
  readonly settings: Settings
  readonly network: NetworkOptions
  /** Input that is probably mistaken, or that was left out or changed. */
  readonly warnings: readonly string[]
}

/**
 * Parses the given settings and the scenario's defaults. Throws `USAGE` for an invalid value, a malformed file (with
 * its line), or a setting that the scenario does not support or that conflicts with another.
 */
export function readSettings(
  scenario: Scenario,
  given: GivenSettings,
  {
    seed,
    nodesCount,
    protocol,
  }: { readonly seed: number; readonly nodesCount: number; readonly protocol?: DiscoveryProtocol | undefined },
): ReadSettings {
  for (const name of SETTING_NAMES) if (given[name] !== undefined) refuseUnused(scenario, name)
  const textOf = (name: SettingName): string | undefined => given[name] ?? (scenario.settings[name] || undefined)
  const read = <Value>(name: SettingName, parse: (text: string) => Value): Value | undefined => {
    const text = textOf(name)
    return text === undefined ? undefined : parse(text)
  }
  const cycles = read('cycles', (text) => readCount('--cycles', text, { min: 1, max: CYCLE_COUNT_MAX }))
  const population = read('population', (text) => readPopulation(text, seed))
  const fileWarnings: string[] = []
  const warn = (warning: string): void => void fileWarnings.push(warning)
  const churn = read('churn', (text) => readChurn(text, warn))
  const speedup = read('speedup', (text) => readCount('--speedup', text, { min: 1, max: SPEEDUP_MAX }))
  const settings = {
    cycles,
    churn: speedup === undefined ? churn : compressChurn(churn, speedup),
    session: read('session', (text) => readDuration('--session', text)),
    kill: read('kill', (text) => readKill(text, cycles ?? CYCLE_COUNT_MAX)),
    changes: read('changes', (text) => readChanges(text, population)),
    population,
    queries: read('queries', (text): readonly SimulatedQuery[] => {
      const want = readNamed('--want', () => readWant(textOf('want')))
      if (isFile(text)) {
        for (const name of GENERATED_QUERY_SETTINGS)
          if (given[name] !== undefined)
            throw usage(`--${name} applies only to generated queries, but --queries names a file`)
        const queries = readQueries(readInput('--queries', text), text, want, {
          warn,
          nonTextNames: population?.nonTextNames,
        })
        return Array.from({ length: Math.ceil(FILE_QUERY_COUNT / queries.length) }, () => queries).flat()
      }
      return generateQueries({
        population: population!,
        nodesCount,
        seed,
        want,
        queriesCount: readCount('--queries', text, { min: 1, max: QUERY_COUNT_MAX }),
        constrainCount: readCount('--constrain', textOf('constrain')!, {
          min: 0,
          max: population!.attributeNames.length,
        }),
        share: readShare('--share', textOf('share')!, { isZeroAllowed: false }),
      })
    }),
    lookups: read('lookups', (text) => readCount('--lookups', text, { min: 1, max: QUERY_COUNT_MAX })),
    attackers: read('attackers', readAttackers),
    workload: read('workload', (text) => {
      if (!isFile(text))
        return syntheticWorkload(readCount('--workload', text, { min: 1, max: WORKLOAD_COUNT_MAX }), seed)
      const log = readWorkload('--workload', text, { countMax: WORKLOAD_COUNT_MAX })
      fileWarnings.push(...readingWarnings(log, text))
      return log.jobs
    }),
    workloadFile: read('workload', (text) => (isFile(text) ? text : undefined)),
    runtime: read('runtime', (text) => readDuration('--runtime', text)),
    copies: read('copies', readCopies),
    faults: read('faults', (text) => readShare('--faults', text, { max: FAULTS_SHARE_MAX })),
    shape: read('shape', readShape),
    discovery: read('discovery', (text) => readEither('--discovery', text, 'gossip', 'oracle')),
    start: read('start', (text) => readEither('--start', text, 'grown', 'established')),
    protocol: read('protocol', (text) => readNamed('--protocol', () => readProtocol(text, protocol))),
  }
  if (settings.discovery === 'oracle' && given.start !== undefined)
    throw usage('--start applies only to gossip and cannot be combined with --discovery oracle')
  if (scenario.roostParameters && typeof settings.protocol === 'object')
    throw usage(`--protocol: the scenario ${scenario.name} runs only roost`)
  const tuning =
    settings.protocol === 'roost'
      ? readNamed('--protocol', () => readTuning(textOf('protocol')!, scenario.roostParameters))
      : undefined
  const matrix = read('latency', (text) => (matrixFileOf(text) === undefined ? undefined : readLatencyMatrix(text)))
  const network = {
    latency: matrix?.model ?? read('latency', (text) => readNamed('--latency', () => parseLatency(text))),
    lossShare: read('loss', (text) => readShare('--loss', text, { max: LOSS_SHARE_MAX })),
    connections: read('connections', (text) => readEither('--connections', text, 'instant', 'tcp')),
    uplink: readUplink(textOf('uplink'), textOf('buffer')),
  }
  const otherProtocol = typeof settings.protocol === 'object' ? `--protocol ${textOf('protocol')}` : undefined
  const roostOnly = settings.start === 'established' ? '--start established' : settings.attackers && '--attackers'
  if (otherProtocol && roostOnly)
    throw usage(`${roostOnly} applies only to roost and cannot be combined with ${otherProtocol}`)
  const grownOn = { latency: matrix?.name ?? textOf('latency') ?? 'default', lossShare: network.lossShare ?? 0 }
  const reuse = read('reuse', (text) => readReuse(text, grownOn, otherProtocol ?? roostOnly))
  const hasQueryFile = settings.queries !== undefined && isFile(textOf('queries')!)
  const warnings = new Set([
    ...(population?.warnings ?? []),
    ...fileWarnings,
    ...sizeWarnings(nodesCount, population, matrix?.siteCount),
    ...(matrix?.warnings ?? []),
    ...(network.connections === 'tcp' && network.lossShare ? [TCP_LOSS_WARNING] : []),
    ...(hasQueryFile && population ? attributeWarnings(settings.queries!, population) : []),
  ])
  return {
    settings: withoutUndefined({ ...settings, tuning, reuse }),
    network: withoutUndefined(network),
    warnings: [...warnings],
  }
}

/** Returns the given and default settings as text, omitting those that have no effect in this run. */
export function settingsInForce(scenario: Scenario, given: GivenSettings): GivenSettings {
  const all = { ...scenario.settings, ...given }
  const names = SETTING_NAMES.filter((name) => all[name] !== undefined && all[name] !== '')
  const isGenerated = all.queries === undefined || !isFile(all.queries)
  const idle = [...(isGenerated ? [] : GENERATED_QUERY_SETTINGS), ...(all.discovery === 'oracle' ? ['start'] : [])]
  const inForce = names.filter((name) => !idle.includes(name))
  return Object.fromEntries(inForce.map((name) => [name, all[name]!]))
}

/** Settings that apply only to generated queries. */
const GENERATED_QUERY_SETTINGS: readonly SettingName[] = ['constrain', 'share']

/** Treats any value that is not a number as a file name. */
function isFile(queries: string): boolean {
  return Number.isNaN(Number(queries))
}

/** The upper limit for `--cycles`: more than a year of virtual time. */
const CYCLE_COUNT_MAX = 10_000_000
const SPEEDUP_MAX = 1_000_000
const QUERY_COUNT_MAX = 100_000
/** A file's queries are repeated from different nodes up to this count, to give meaningful statistics. */
const FILE_QUERY_COUNT = 200
/** The upper limit for `--attackers`. Attackers may not outnumber honest nodes. */
const ATTACKERS_SHARE_MAX = 0.5
const LOSS_SHARE_MAX = 0.9
/** Only this many jobs are read from a workload file. */
const WORKLOAD_COUNT_MAX = 10_000
/** The upper limit for `--faults`. Faults last a few cycles, so a higher rate would keep most nodes down. */
const FAULTS_SHARE_MAX = 0.5

/** Parses an integer within bounds. Throws `USAGE` for anything else. */
export function readCount(
  flag: string,
  text: string,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const value = /^\d{1,16}$/.test(text) ? Number(text) : Number.NaN
  if (!Number.isSafeInteger(value) || value < min || value > max)
    throw usage(`${flag}: "${text}" is not a whole number from ${min} to ${max}`)
  return value
}

/** Parses `--nodes`, which defaults to the size of the given shape, or else of the scenario. */
export function readNodes(scenario: Scenario, text: string | undefined, { shape }: GivenSettings): number {
  if (text !== undefined) return readCount('--nodes', text, scenario.nodes)
  const hasShape = shape !== undefined && scenario.settings.shape !== undefined
  return hasShape ? LAB_SHAPES[readShape(shape)].nodesCount : scenario.nodes.default
}

/** Shorter sessions leave a machine no time to join. */
const DURATION_MS = { min: 10_000, max: 365 * 86_400_000 }

function readDuration(flag: string, text: string): number {
  const durationMs = parseUnitDurationMs(text)
  if (durationMs !== undefined && durationMs >= DURATION_MS.min && durationMs <= DURATION_MS.max) return durationMs
  throw usage(`${flag}: "${text}" is not a duration from 10s to 365d, with its unit`)
}

function readCopies(text: string): number {
  if (['1', '3', '5'].includes(text)) return Number(text)
  throw usage(`--copies: "${text}" is not 1, 3 or 5`)
}

function readShape(text: string): LabShape {
  const shape = LAB_SHAPE_NAMES.find((name) => name === text)
  if (shape === undefined) throw usage(`--shape: "${text}" is not one of ${LAB_SHAPE_NAMES.join(', ')}`)
  return shape
}

function readShare(
  flag: string,
  text: string,
  { max = 1, isZeroAllowed = true }: { readonly max?: number; readonly isZeroAllowed?: boolean } = {},
): number {
  const value = parseShare(text)
  if (!(value >= 0 && value <= max) || (value === 0 && !isZeroAllowed))
    throw usage(
      `${flag}: "${text}" is not a share ${isZeroAllowed ? 'from' : 'above'} 0 ${isZeroAllowed ? 'to' : 'and at most'} ${max} (${100 * max}%)`,
    )
  return value
}

function readKill(text: string, cycles: number): { readonly share: number; readonly cycle: number } {
  const [share, cycle, ...rest] = text.split('@')
  if (cycle === undefined || rest.length > 0) throw usage(`--kill: "${text}" is not SHARE@CYCLE, such as 0.5@10`)
  const kill = {
    share: readShare('--kill', share!, { max: KILL_SHARE_MAX, isZeroAllowed: false }),
    cycle: readCount('--kill', cycle, { min: 1, max: CYCLE_COUNT_MAX }),
  }
  if (kill.cycle > cycles) throw usage(`--kill: cycle ${cycle} of ${text} is after the last cycle (${cycles})`)
  return kill
}

function readChanges(text: string, population: Population | undefined): Settings['changes'] {
  const [, share = '', list] = /^([^:]*)(?::(.*))?$/s.exec(text)!
  const known = population?.attributeNames ?? []
  const names = list?.split('+').map((name) => {
    const found = known.find((other) => other.toLowerCase() === name.toLowerCase())
    if (found !== undefined) return found
    throw new RoostError('USAGE', `--changes: the machines have no attribute "${name}"`, {
      hint: `join some of these with +: ${known.join(', ')}`,
    })
  })
  return { share: readShare('--changes', share), names }
}

/** On a slower uplink, a single descriptor takes longer than any timeout. */
const BITS_PER_SECOND_MIN = 1_000

function readUplink(rate: string | undefined, buffer: string | undefined): UplinkOptions | undefined {
  if (rate === undefined && buffer !== undefined) throw usage('--buffer requires --uplink')
  const bufferBytes = sizeFlagBytes('--buffer', buffer ?? '1MB')
  if (bufferBytes < 1) throw usage(`--buffer: "${buffer}" holds no message; use a size such as 64kB`)
  if (rate === undefined || rate === 'unlimited') return undefined
  const bitsPerSecond = parseBitRate(rate)
  if (bitsPerSecond >= BITS_PER_SECOND_MIN) return { bitsPerSecond, bufferBytes }
  throw usage(`--uplink: "${rate}" is not unlimited or a rate of at least 1kbit, such as 256kbit, 10Mbit or 1Gbit`)
}

function readAttackers(text: string): { readonly share: number; readonly attack: AttackName } {
  const [share, name, ...rest] = text.split(':')
  const attack = name === undefined ? 'push' : SAMPLING_ATTACKS.find((known) => known === name)
  if (attack === undefined || rest.length > 0)
    throw usage(`--attackers: "${text}" is not SHARE or SHARE:ATTACK; the attacks are ${SAMPLING_ATTACKS.join(', ')}`)
  return { share: readShare('--attackers', share!, { max: ATTACKERS_SHARE_MAX }), attack }
}

function readEither<const Word extends string>(flag: string, text: string, one: Word, other: Word): Word {
  if (text === one || text === other) return text as Word
  throw usage(`${flag}: "${text}" is neither ${one} nor ${other}`)
}

/** The largest share for `--kill`, which leaves some nodes to measure. */
const KILL_SHARE_MAX = 0.99

function refuseUnused(scenario: Scenario, name: SettingName): void {
  if (scenario.settings[name] !== undefined) return
  const used = SETTING_NAMES.filter((other) => scenario.settings[other] !== undefined).map((other) => `--${other}`)
  throw new RoostError('USAGE', `--${name}: the scenario ${scenario.name} does not support this flag`, {
    hint: `this scenario accepts --nodes, --seed${used.length === 0 ? '' : `, ${used.join(', ')}`}`,
  })
}

/** Validates a scenario and returns it with its type. Throws `USAGE` if a field is missing, unknown or invalid. */
export function defineScenario(scenario: Scenario): Scenario {
  return checkedScenario(scenario, SETTING_NAMES)
}

/** Looks up a scenario or loads its module. Throws `USAGE`, suggesting the closest name, if there is none. */
export function findScenario(scenarios: ReadonlyMap<string, Scenario>, name: string): Scenario {
  const scenario = scenarios.get(name)
  if (scenario !== undefined) return scenario
  if (moduleFileOf(name) !== undefined) return { ...loadDefault(name, defineScenario), name }
  const names = [...scenarios.keys()]
  const guess = nearest(name, names)
  throw new RoostError('USAGE', `unknown scenario "${name}"`, {
    hint: guess === undefined ? `the scenarios are ${names.join(', ')}` : `did you mean ${guess}?`,
  })
}

/** Runs a parser and prefixes its errors with the flag's name. */
function readNamed<Value>(flag: string, read: () => Value): Value {
  try {
    return read()
  } catch (thrown) {
    if (!(thrown instanceof RoostError) || thrown.message.startsWith(flag)) throw thrown
    throw new RoostError(thrown.code, `${flag}: ${thrown.message}`, { cause: thrown, hint: thrown.hint })
  }
}

function usage(message: string): RoostError {
  return new RoostError('USAGE', message, { hint: 'see `roost sim help run`' })
}

function withoutUndefined<Fields extends object>(
  fields: Fields,
): { [Name in keyof Fields]: Exclude<Fields[Name], undefined> } {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as never
}
