import { parseBytes, parseDurationMs } from '../../../overlay/index.ts'
import { NODES_MAX } from '../base/index.ts'
import { readAlerts } from './alerts.ts'
import { readArrangement } from './arrangement.ts'
import { readArray, type ArrayDescription, readArraySubset, readEach } from './arrays/index.ts'
import { ATTACHED_RETRIES, readAttached } from './attached.ts'
import { readCheckpointPlan } from './checkpoint-plan.ts'
import { readAfter } from './dependencies.ts'
import { isStaged, type Isolation, type JobDescription } from './description.ts'
import {
  readEarlierJobs,
  readFolderFields,
  readMounts,
  readRemoteFiles,
  checkTransfers,
  readTransfers,
  checkVolumes,
  readDestination,
  readOpenVolumes,
} from './staging/index.ts'
import {
  readEnvFrom,
  isRegistryImage,
  parseImageReference,
  readInteractive,
  readOverlay,
  readSecretNames,
  readSupervision,
} from './runtime/index.ts'
import { FieldReader, malformedJob } from './fields/index.ts'
import { readExclusive, readGpus } from './gpus.ts'
import {
  ARGUMENTS_COUNT_MAX,
  CORES_MAX,
  ENV_CHARS_MAX,
  ENV_COUNT_MAX,
  EXPRESSION_CHARS_MAX,
  LABELS_COUNT_MAX,
  LABEL_VALUE_CHARS_MAX,
  NAME_CHARS_MAX,
  PATH_CHARS_MAX,
  PRIORITY_MAX,
  PROCESSES_MAX,
  RUN_CHARS_MAX,
  SAMPLE_MS_MIN,
  STAGE_COUNT_MAX,
  TIME_LIMIT_MS_MAX,
} from './limits.ts'
import { readNotify } from './notify.ts'
import { readReserve, RESERVE_TRY_MS } from './reserve.ts'
import { readNodeLossChoice, readRetries } from './retry.ts'
import { readStartConditions } from './start-conditions.ts'

/** Planned fields that this version does not support. They get a specific error. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  queue: 'queues',
}

/**
 * Validates a description parsed from YAML or JSON. Throws `JOB_MALFORMED`, or `JOB_FIELD_UNSUPPORTED` for a planned
 * field. `data.path` locates the error, as in `['limits', 'time']`, and is empty for the whole description. A syntax
 * error in `where` or `rank` is `EXPRESSION_MALFORMED`, with the line and column inside the expression.
 */
export function readDescription(value: unknown): JobDescription {
  const job = FieldReader.of(value, [], 'a job description must be a mapping with at least `run: ...`')
  const attached = readAttached(job)
  const reserve = readReserve(job)
  const run = readRun(job) ?? ''
  const where = job.expression('where', EXPRESSION_CHARS_MAX)
  const rank = job.expression('rank', EXPRESSION_CHARS_MAX)
  const memoryBytes = job.quantity('memory', parseBytes, 'a size such as `8GiB`')
  const gpus = readGpus(job)
  const isolate = readIsolation(job)
  const workdir = job.optionalPath('workdir', PATH_CHARS_MAX)
  const arrangement = readArrangement(job)
  const array = arrayOf(job)
  const after = readAfter(job)
  const queueTimeoutMs = reserve ? RESERVE_TRY_MS : readTime(job, 'queue-timeout')
  const sampleMs = readTime(job, 'sample')
  if (sampleMs !== undefined && sampleMs < SAMPLE_MS_MIN)
    throw malformedJob(['sample'], `the sampling interval must be at least ${SAMPLE_MS_MIN / 1_000} s`)
  const alerts = readAlerts(job)
  const notify = readNotify(job)
  const reservation = job.text('reservation', NAME_CHARS_MAX)
  const stage = readStage(job)
  const container = readContainer(job, stage)
  const envFrom = readEnvFrom(job)
  const secrets = readSecretNames(job)
  const priority = job.count('priority', PRIORITY_MAX, -PRIORITY_MAX)
  const checkpoint = readCheckpointPlan(job)
  const description: JobDescription = {
    name: job.text('name', NAME_CHARS_MAX) ?? (reserve ? 'reservation' : attached ? 'attached' : nameOf(run)),
    run,
    where: where ?? 'true',
    nodes: job.count('nodes', NODES_MAX) ?? 1,
    cores: job.count('cores', CORES_MAX) ?? 1,
    env: readEnv(job),
    labels: readLabels(job),
    limits: readLimits(job),
    stage,
    retries: attached ? ATTACHED_RETRIES : readRetries(job),
    // Reservations and attached processes must survive the loss of their controller.
    onNodeLoss: reserve || attached ? 'wait' : readNodeLossChoice(job),
    ...(attached !== undefined && { attached }),
    ...(reserve !== undefined && { reserve }),
    ...(reservation !== undefined && { reservation }),
    ...(rank !== undefined && { rank }),
    ...(memoryBytes !== undefined && { memoryBytes }),
    ...(gpus !== undefined && { gpus }),
    ...(readExclusive(job) && { exclusive: true }),
    ...(isolate !== undefined && { isolate }),
    ...(container !== undefined && { container }),
    ...(envFrom !== undefined && { envFrom }),
    ...(secrets !== undefined && { secrets }),
    ...readOpenVolumes(job),
    ...(workdir !== undefined && { workdir }),
    ...(arrangement !== undefined && { arrangement }),
    ...(array !== undefined && { array }),
    ...readArraySubset(job, array),
    ...readMounts(job, stage, container !== undefined),
    ...readOverlay(job),
    ...readEach(job),
    ...readInteractive(job),
    ...(after !== undefined && { after }),
    ...readStartConditions(job, after),
    ...(queueTimeoutMs !== undefined && { queueTimeoutMs }),
    ...(priority !== undefined && { priority }),
    ...(checkpoint !== undefined && { checkpoint }),
    ...(sampleMs !== undefined && { sampleMs }),
    ...(alerts !== undefined && { alerts }),
    ...(notify !== undefined && { notify }),
    ...readSupervision(job),
  }
  job.refuseOthers(UNSUPPORTED)
  // Check this after unknown fields, since one of them may be a misspelt `run`.
  if (run === '' && !reserve && !attached)
    throw malformedJob([], 'a job needs `run`: a shell command, or a list of a program and its arguments')
  checkVolumes(description)
  checkTransfers(description, PATH_CHARS_MAX)
  if (description.mounts && checkpoint?.tool !== undefined)
    throw malformedJob(
      ['mounts'],
      `${checkpoint.tool} cannot restore files in a mount; use \`checkpoint: true\` instead`,
    )
  if (secrets && checkpoint?.tool !== undefined)
    throw malformedJob(
      ['secrets'],
      `${checkpoint.tool} would save the secrets to disk; use \`checkpoint: true\` instead`,
    )
  if (/[\n\r]/.test(description.name)) throw malformedJob(['name'], 'the name must be a single line')
  return description
}

function readRun(job: FieldReader): string | readonly string[] | undefined {
  const value = job.take('run')
  if (value === undefined) return undefined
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

function arrayOf(job: FieldReader): ArrayDescription | undefined {
  const value = job.take('array')
  const array = value === undefined ? undefined : readArray(value)
  if (typeof array === 'string') throw malformedJob(['array'], array)
  return array
}

/** A shared empty value, which saves memory when many jobs are queued. */
const NOTHING = Object.freeze({})
const NO_STAGE: JobDescription['stage'] = Object.freeze({ in: [], out: [] })

function readEnv(job: FieldReader): Readonly<Record<string, string>> {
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

function readLabels(job: FieldReader): Readonly<Record<string, string>> {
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

function readLimits(job: FieldReader): JobDescription['limits'] {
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

function readTime(fields: FieldReader, name: string): number | undefined {
  const parse = (value: unknown): number | undefined => {
    const timeMs = parseDurationMs(value)
    return timeMs === 0 || (timeMs ?? 0) > TIME_LIMIT_MS_MAX ? undefined : timeMs
  }
  return fields.quantity(name, parse, 'a duration such as `2h` or `1h30m`, greater than 0 and at most 366 days')
}

function readIsolation(job: FieldReader): Isolation | undefined {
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

function readContainer(job: FieldReader, stage: JobDescription['stage']): string | undefined {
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

function readStage(job: FieldReader): JobDescription['stage'] {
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

function nameOf(run: string | readonly string[]): string {
  const word = (typeof run === 'string' ? run.trim().split(/\s+/, 1)[0] : run[0]) ?? ''
  const name = word.slice(word.lastIndexOf('/') + 1)
  // Avoid Unicode classes if possible: compiling them adds 1 ms to a command.
  const plain = /^[\w.-]*$/.test(name) ? name : name.replaceAll(/[^\p{L}\p{N}._-]/gu, '')
  return plain.slice(0, NAME_CHARS_MAX) || 'job'
}
