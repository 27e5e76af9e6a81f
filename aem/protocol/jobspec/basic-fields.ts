// Reads the job fields that have no module of their own.

import { parseBytes, parseDurationMs } from '../../../overlay/index.ts'
import { impliedRun, readArray, type ArrayDescription } from './arrays/index.ts'
import { FieldReader, malformedJob } from './fields/index.ts'
import {
  ARGUMENTS_COUNT_MAX,
  ENV_CHARS_MAX,
  ENV_COUNT_MAX,
  LABEL_VALUE_CHARS_MAX,
  LABELS_COUNT_MAX,
  PATH_CHARS_MAX,
  PROCESSES_MAX,
  RUN_CHARS_MAX,
  SAMPLE_MS_MIN,
  STAGE_COUNT_MAX,
  TIME_LIMIT_MS_MAX,
} from './limits.ts'
import { isRegistryImage, parseImageReference } from './runtime/index.ts'
import {
  readDestination,
  readEarlierJobs,
  readFolderFields,
  readRemoteFiles,
  readTransfers,
  type FolderFields,
  type RemoteFile,
  type Transfers,
} from './staging/index.ts'

export interface Stage extends Transfers, FolderFields {
  /** The relative paths or patterns of the files and directories that are copied into every sandbox. */
  readonly in: readonly string[]
  /** Files that each node fetches into the sandbox itself. */
  readonly from?: readonly RemoteFile[]
  /** Patterns of files in each sandbox that can be fetched afterwards. */
  readonly out: readonly string[]
  /** The jobs whose results each sandbox starts with. */
  readonly results?: readonly string[]
  /**
   * The volume directory or URL that receives each unit's outputs (`destinationOf`). Without it, they stay in the sandbox.
   */
  readonly to?: string
}

export interface UnitLimits {
  /** The run time from the start of the process, excluding time spent suspended. */
  readonly timeMs?: number
  readonly memoryBytes?: number
  /** The number of concurrent processes, including threads. */
  readonly processesCount?: number
  /** The disk space for the sandbox and `tmp` together. */
  readonly diskBytes?: number
}

export interface Isolation {
  readonly network: boolean
}

/** Returns whether `stage` lists a file of this name. */
export function isStaged(name: string, stage: Stage): boolean {
  return stage.in.includes(name) || (stage.from ?? []).some((file) => file.name === name)
}

export function readRun(job: FieldReader): string | readonly string[] {
  const implied = impliedRun(job)
  if (implied !== undefined) return implied
  const value = job.take('run')
  if (value === undefined) return ''
  if (Array.isArray(value)) {
    const words = job.texts('run', { countMax: ARGUMENTS_COUNT_MAX, charsMax: RUN_CHARS_MAX })
    if (words.length === 0 || words[0] === '') throw malformedJob(['run'], '`run` must start with a program')
    if (words.reduce((sum, word) => sum + word.length, 0) > RUN_CHARS_MAX)
      throw malformedJob(['run'], `\`run\` has more than ${RUN_CHARS_MAX} characters`)
    return words
  }
  const text = job.text('run', RUN_CHARS_MAX)!
  if (text.trim() === '') throw malformedJob(['run'], '`run` is empty')
  return text
}

export function arrayOf(job: FieldReader): ArrayDescription | undefined {
  const value = job.take('array')
  const array = value === undefined ? undefined : readArray(value)
  if (typeof array === 'string') throw malformedJob(['array'], array)
  return array
}

/** A shared empty value, which saves memory when many jobs are queued. */
const NOTHING = Object.freeze({})

const NO_STAGE: Stage = Object.freeze({ in: [], out: [] })

export function readEnv(job: FieldReader): Readonly<Record<string, string>> {
  const table = job.table('env')
  if (!table) return NOTHING
  const env: Record<string, string> = {}
  const names = table.names()
  if (names.length > ENV_COUNT_MAX) throw malformedJob(['env'], `more than ${ENV_COUNT_MAX} variables`)
  let charsLeft = ENV_CHARS_MAX
  for (const name of names) {
    if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(name) || name === '__proto__')
      throw malformedJob(['env', name], `\`${name}\` is not a valid environment variable name`)
    if (name.startsWith('ROOST_')) throw malformedJob(['env', name], 'variables that start with `ROOST_` are reserved')
    const value = table.scalar(name, ENV_CHARS_MAX)
    charsLeft -= name.length + value.length
    if (charsLeft < 0) throw malformedJob(['env'], `the variables exceed ${ENV_CHARS_MAX} characters in total`)
    env[name] = value
  }
  return env
}

export function readLabels(job: FieldReader): Readonly<Record<string, string>> {
  const table = job.table('labels')
  if (!table) return NOTHING
  const labels: Record<string, string> = {}
  const names = table.names()
  if (names.length > LABELS_COUNT_MAX) throw malformedJob(['labels'], `more than ${LABELS_COUNT_MAX} labels`)
  for (const name of names) {
    if (!isLabelName(name)) throw malformedJob(['labels', name], `a label name must have ${LABEL_NAME_RULE}`)
    labels[name] = table.scalar(name, LABEL_VALUE_CHARS_MAX)
    if (/[\n\r]/.test(labels[name])) throw malformedJob(['labels', name], 'a label value must be a single line')
  }
  return labels
}

export function isLabelName(name: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9._/-]{0,62}$/.test(name)
}

export const LABEL_NAME_RULE = 'up to 63 letters, digits, `.`, `_`, `/` and `-`, beginning with a letter or digit'

export function readLimits(job: FieldReader): UnitLimits {
  const limits = job.table('limits')
  if (!limits) return NOTHING
  const timeMs = readTime(limits, 'time')
  const memoryBytes = limits.quantity('memory', parseBytes, 'a size such as `8GiB`')
  const processesCount = limits.count('processes', PROCESSES_MAX)
  const diskBytes = limits.quantity('disk', parseBytes, 'a size such as `20GiB`')
  limits.refuseOthers({ cpu: 'CPU time limits' })
  if (memoryBytes === 0) throw malformedJob(['limits', 'memory'], 'the memory limit must be greater than 0')
  if (diskBytes === 0) throw malformedJob(['limits', 'disk'], 'the disk limit must be greater than 0')
  return {
    ...(timeMs !== undefined && { timeMs }),
    ...(memoryBytes !== undefined && { memoryBytes }),
    ...(processesCount !== undefined && { processesCount }),
    ...(diskBytes !== undefined && { diskBytes }),
  }
}

export function readTime(fields: FieldReader, name: string): number | undefined {
  const parse = (value: unknown): number | undefined => {
    const timeMs = parseDurationMs(value)
    return timeMs === 0 || (timeMs ?? 0) > TIME_LIMIT_MS_MAX ? undefined : timeMs
  }
  return fields.quantity(name, parse, 'a duration such as `2h` or `1h30m`, greater than 0 and at most 366 days')
}

export function readIsolation(job: FieldReader): Isolation | undefined {
  const value = job.take('isolate')
  if (value === undefined || value === false) return undefined
  if (value === true) return { network: false }
  if (typeof value !== 'object' || value === null)
    throw malformedJob(['isolate'], 'expected true, false or `{ network: true }`')
  const table = job.table('isolate')!
  const network = table.take('network') ?? false
  table.refuseOthers({})
  if (typeof network !== 'boolean') throw malformedJob(['isolate', 'network'], 'expected true or false')
  return { network }
}

export function readContainer(job: FieldReader, stage: Stage): string | undefined {
  const container = job.text('container', PATH_CHARS_MAX)?.replace(/^\.\//, '')
  if (isRegistryImage(container)) {
    parseImageReference(container)
    return container
  }
  if (container === undefined || isStaged(container, stage) || isImageName(container)) return container
  const advice = container.includes(':') ? '; an image in a registry is written docker://NAME:TAG' : ''
  throw malformedJob(
    ['container'],
    `\`${container}\` is neither a file listed in \`stage\` nor a valid image name${advice}`,
  )
}

/** Returns whether this is a valid name for a node's image. */
export function isImageName(name: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(name)
}

export function readStage(job: FieldReader): Stage {
  const stage = job.table('stage')
  if (!stage) return NO_STAGE
  const bounds = { countMax: STAGE_COUNT_MAX, charsMax: PATH_CHARS_MAX }
  const read = {
    in: stage.paths('in', bounds, { mayBeRoot: true }),
    out: stage.paths('out', bounds),
    ...readEarlierJobs(stage),
  }
  const from = readRemoteFiles(stage, bounds)
  const to = readDestination(stage, PATH_CHARS_MAX)
  const folder = readFolderFields(stage)
  const transfers = readTransfers(stage, bounds)
  stage.refuseOthers({})
  const names = [...read.in, ...from.map(({ name }) => name)]
  const twice = names.findIndex((name, index) => names.indexOf(name) !== index)
  if (twice !== -1)
    throw malformedJob(
      twice < read.in.length ? ['stage', 'in', twice] : ['stage', 'from'],
      `\`${names[twice]}\` is listed twice`,
    )
  return { ...read, ...folder, ...transfers, ...(from.length > 0 && { from }), ...(to !== undefined && { to }) }
}

export function readSample(job: FieldReader): number | undefined {
  const sampleMs = readTime(job, 'sample')
  if (sampleMs !== undefined && sampleMs < SAMPLE_MS_MIN)
    throw malformedJob(['sample'], `the sampling interval must be at least ${SAMPLE_MS_MIN / 1_000} s`)
  return sampleMs
}
