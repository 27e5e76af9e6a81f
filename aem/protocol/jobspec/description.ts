import { parseBytes, parseDurationMs } from '../../../overlay/index.ts'
import { NODES_MAX } from '../base/index.ts'
import { readAlerts, type Alerts } from './alerts.ts'
import { readArrangement, type Arrangement } from './arrangement.ts'
import { readArray, type ArrayDescription } from './array-indexes.ts'
import { readArraySubset } from './array-subset.ts'
import { readEach, type Each } from './each.ts'
import { ATTACHED_RETRIES, readAttached, type AttachedProcess } from './attached.ts'
import { readCheckpointPlan, type CheckpointPlan } from './checkpoint-plan.ts'
import { readAfter, type Dependency } from './dependencies.ts'
import { FieldReader, malformedJob } from './field-reader.ts'
import { readExclusive, readGpus, gpuExpressions, type GpuRequest } from './gpus.ts'
import { readFolderFields, sharedNeed, type FolderFields } from './folder.ts'
import { JOB_FORMAT_ATTRIBUTE, needsFormat2 } from './job-format.ts'
import { readInteractive, type Interactive } from './interactive.ts'
import { readNotify, type Notify } from './notify.ts'
import { readRemoteFiles, type RemoteFile } from './remote-files.ts'
import { readPassiveView, RESERVE_TRY_MS, type Reserve } from './reserve.ts'
import { readNodeLossChoice, readRetries, type NodeLossChoice, type Retries } from './retry.ts'
import { readStartConditions, type StartConditions } from './start-conditions.ts'
import { readSupervision, supervisionNeeds, type Supervision } from './supervision.ts'
import { SFTP_URL } from './staging-urls.ts'
import { checkTransfers, readTransfers, type Transfers } from './transfers.ts'
import { checkVolumes, readDestination, volumesOf } from './volume-files.ts'
import { readSecretNames } from './secrets.ts'
import { ENVIRONMENT_TOOLS_ATTRIBUTE, environmentToolOf, readEnvFrom, type EnvFrom } from './env-from.ts'
import { isRegistryImage, parseImageReference } from './image-reference.ts'
import { readEarlierJobs } from './earlier-jobs.ts'

/** A validated job description, independent of its source format (docs/reference/job-file.md). */
export interface JobDescription extends StartConditions, Supervision {
  /** The display name. Default: the first word of `run`. */
  readonly name: string
  /** A command for `/bin/sh -c`, or a program with its arguments. Empty for reservations and attached processes. */
  readonly run: string | readonly string[]
  /** Set if the job's only unit is an existing process. */
  readonly attached?: AttachedProcess
  /** Set if this is a reservation of resources for later jobs. */
  readonly reserve?: Reserve
  /** The id of the reservation to run in. A job file may use a prefix. */
  readonly reservation?: string
  /** An expression that nodes must satisfy. Default: `true`. */
  readonly where: string
  /** An expression that scores nodes. Higher scores are preferred. */
  readonly rank?: string
  /** The number of units, from 1 to `NODES_MAX`. They start together, each on its own node. */
  readonly nodes: number
  /** The `spread` or `pack` constraint, if any. */
  readonly arrangement?: Arrangement
  /** If set, the job runs once per index, with `nodes` units each time. */
  readonly array?: ArrayDescription
  /** If only some elements run: the array that they belong to. */
  readonly wholeArray?: ArrayDescription
  /** Set if each element works on one file or line. */
  readonly each?: Each
  /** Set if the submitting client provides input, a terminal or forwarded ports. */
  readonly interactive?: Interactive
  /** The dependencies that must be met before the job starts. */
  readonly after?: readonly Dependency[]
  /** The queue priority, from `-PRIORITY_MAX` to `PRIORITY_MAX`. Higher goes first. Default: 0. */
  readonly priority?: number
  /** The cores allocated to each unit, at least 1. */
  readonly cores: number
  /** The memory allocated to each unit. Default: `limits.memoryBytes`. */
  readonly memoryBytes?: number
  /** The GPUs allocated to each unit. */
  readonly gpus?: GpuRequest
  /** If set, each unit gets a whole node. `cores` is then the least that the node must have. */
  readonly exclusive?: true
  readonly env: Readonly<Record<string, string>>
  /** The names of variables whose values travel outside the description. */
  readonly secrets?: readonly string[]
  readonly envFrom?: EnvFrom
  /** Tags for finding the job. They do not affect scheduling. */
  readonly labels: Readonly<Record<string, string>>
  readonly limits: UnitLimits
  /** If set, units see only a read-only system and their sandbox, and have network access only with `network`. */
  readonly isolate?: Isolation
  /** The container image: a `docker://` name, a file listed in `stage`, or else the name of an image that nodes offer. */
  readonly container?: string
  readonly stage: Transfers &
    FolderFields & {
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
  /** The working directory, relative to the sandbox. */
  readonly workdir?: string
  /** How many times the job may be retried. */
  readonly retries: Retries
  /** Set if the program can resume from a saved sandbox. Otherwise each attempt starts with an empty one. */
  readonly checkpoint?: CheckpointPlan
  readonly onNodeLoss: NodeLossChoice
  /** The limit on each wait for nodes. Default: none. */
  readonly queueTimeoutMs?: number
  /** The interval between logged usage samples. Without it, usage is logged only when a unit ends. */
  readonly sampleMs?: number
  /** Conditions on which the units send events. */
  readonly alerts?: Alerts
  /** Where to send notifications about the job. */
  readonly notify?: Notify
}

/** Size limits of a description. Exceeding one fails with `JOB_MALFORMED`. */
export const NAME_CHARS_MAX = 200
export const RUN_CHARS_MAX = 64 * 1024
export const ARGUMENTS_COUNT_MAX = 4_096
export const EXPRESSION_CHARS_MAX = 16 * 1024
export const ENV_COUNT_MAX = 1_000
export const ENV_CHARS_MAX = 64 * 1024
const LABELS_COUNT_MAX = 32
const LABEL_VALUE_CHARS_MAX = 256
export const STAGE_COUNT_MAX = 1_000
export const PATH_CHARS_MAX = 1_024
export const CORES_MAX = 65_536
export const PRIORITY_MAX = 1_000
/** The highest value of `limits.processes`, which is Linux's `PID_MAX_LIMIT`. */
export const PROCESSES_MAX = 4_194_304
export const TIME_LIMIT_MS_MAX = 366 * 86_400_000
/** The shortest sampling interval. Each sample is written to every job log replica. */
const SAMPLE_MS_MIN = 5_000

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
  const reserve = readPassiveView(job)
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
    ...(workdir !== undefined && { workdir }),
    ...(arrangement !== undefined && { arrangement }),
    ...(array !== undefined && { array }),
    ...readArraySubset(job, array),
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
  if (secrets && checkpoint?.tool !== undefined)
    throw malformedJob(
      ['secrets'],
      `${checkpoint.tool} would save the secrets to disk; use \`checkpoint: true\` instead`,
    )
  if (/[\n\r]/.test(description.name)) throw malformedJob(['name'], 'the name must be a single line')
  return description
}

/** Returns the memory that a node allocates to one unit. */
export function allocatedBytes(description: Pick<JobDescription, 'memoryBytes' | 'limits'>): number {
  return description.memoryBytes ?? description.limits.memoryBytes ?? 0
}

/** The resources that a job requests for each unit. `memoryBytes` is 0 if no memory was requested. */
export interface UnitSize {
  readonly cores: number
  readonly memoryBytes: number
  readonly gpus?: GpuRequest
  readonly exclusive?: boolean
}

export function unitSizeOf(description: JobDescription): UnitSize {
  const { cores, gpus, exclusive } = description
  return { cores, memoryBytes: allocatedBytes(description), ...(gpus && { gpus }), ...(exclusive && { exclusive }) }
}

/** Returns the job's requirements other than capacity: `where`, plus what its other fields imply. */
export function requirementOf(description: RequirementFields & Pick<JobDescription, 'where' | 'gpus'>): string {
  const implied = [...needsOf(description).map(({ expression }) => expression), ...gpuExpressions(description.gpus)]
  return implied.reduce((requirement, expression) => `(${requirement}\n) && ${expression}`, description.where)
}

type RequirementFields = Supervision &
  Partial<Pick<JobDescription, 'nodes'>> &
  Pick<JobDescription, 'isolate' | 'container' | 'envFrom' | 'stage' | 'reserve' | 'checkpoint'>

/** A requirement implied by a field other than `where`: the field as written, and the equivalent node expression. */
export interface Need {
  readonly text: string
  readonly expression: string
}

export function needsOf(description: RequirementFields): Need[] {
  const { isolate, container, stage, reserve, checkpoint } = description
  const needs: Need[] = []
  if (needsFormat2(description))
    needs.push({ text: 'a newer version of roost', expression: `${JOB_FORMAT_ATTRIBUTE} >= 2` })
  if (isolate !== undefined) needs.push({ text: 'isolate', expression: `${ISOLATION_ATTRIBUTE} == true` })
  if (container !== undefined) {
    const isOfNode = !isRegistryImage(container) && !isStaged(container, stage)
    const expression = isOfNode
      ? `identicalMember("${container}", ${IMAGES_ATTRIBUTE})`
      : `${CONTAINERS_ATTRIBUTE} == true`
    needs.push({ text: `container: ${container}`, expression })
  }
  if (description.envFrom) {
    const tool = environmentToolOf(description.envFrom)
    const expression = `identicalMember("${tool}", ${ENVIRONMENT_TOOLS_ATTRIBUTE})`
    needs.push({ text: `${tool} (for env-from)`, expression })
  }
  if (checkpoint?.tool !== undefined) {
    const { tool } = checkpoint
    const expression = `identicalMember("${tool}", ${CHECKPOINTERS_ATTRIBUTE})`
    needs.push({ text: `checkpoint: { with: ${tool} }`, expression })
  }
  if (stage.shared) needs.push(sharedNeed(stage.shared))
  needs.push(...supervisionNeeds(description))
  const [volume] = volumesOf(description)
  if (volume !== undefined) needs.push({ text: `stage: ${volume}:/`, expression: `${VOLUMES_ATTRIBUTE} == true` })
  else if (stage.upload || stage.to !== undefined || stage.from?.some(({ url }) => SFTP_URL.test(url)))
    needs.push({ text: 'stage: the file plugin', expression: `${VOLUMES_ATTRIBUTE} == true` })
  // A batch system gives its cluster to other users too, so roost cannot reserve it.
  if (reserve !== undefined) needs.push({ text: 'reserve', expression: 'BatchSystem =?= undefined' })
  return needs
}

/** The node attributes for isolation support, container support and available images. */
export const ISOLATION_ATTRIBUTE = 'Isolation'
export const CONTAINERS_ATTRIBUTE = 'Containers'
export const IMAGES_ATTRIBUTE = 'Images'
/** The node attribute that says that units can use volumes. */
export const VOLUMES_ATTRIBUTE = 'Volumes'
/** The node attribute that lists the available process checkpoint tools. */
export const CHECKPOINTERS_ATTRIBUTE = 'Checkpointers'
/** The node attribute that says that the daemon is root and gives each member's units a separate user id. */
export const USER_IDS_ATTRIBUTE = 'UserIds'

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

function isStaged(name: string, stage: JobDescription['stage']): boolean {
  return stage.in.includes(name) || (stage.from ?? []).some((file) => file.name === name)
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
