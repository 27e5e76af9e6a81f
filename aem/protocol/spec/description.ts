import { parseBytes, parseDurationMs } from '../../../overlay/index.ts'
import { NODES_MAX } from '../base/index.ts'
import { readAlerts, type Alerts } from './alerts.ts'
import { readArrangement, type Arrangement } from './arrangement.ts'
import { readArray, type ArrayDescription } from './array-indexes.ts'
import { ATTACHED_RETRIES, readAttached, type AttachedProcess } from './attached.ts'
import { readCheckpointPlan, type CheckpointPlan } from './checkpoint-plan.ts'
import { readAfter, type Dependency } from './dependencies.ts'
import { FieldReader, malformedJob } from './field-reader.ts'
import { readNotify, type Notify } from './notify.ts'
import { readRemoteFiles, type RemoteFile } from './remote-files.ts'
import { readPassiveView, RESERVE_TRY_MS, type Reserve } from './reserve.ts'
import { readNodeLossChoice, readRetries, type NodeLossChoice, type Retries } from './retry.ts'
import { checkVolumes, readDestination, volumesOf } from './volume-files.ts'

/** What a user asks for, whichever front end it came through (docs/jobs.md, "What a description says"). */
export interface JobDescription {
  /** For people; the first word of `run` where it is not given. */
  readonly name: string
  /** Text for `/bin/sh -c`, or a program with its arguments; empty of a reservation and of a process that is attached, which begin none. */
  readonly run: string | readonly string[]
  /** Its one unit is a process that runs already. Absent of every other job. */
  readonly attached?: AttachedProcess
  /** Its units are room for jobs that come later. Absent of every other job. */
  readonly reserve?: Reserve
  /** The reservation in whose room it runs: by its id, in a job file also by the beginning of that. Absent: in nobody's. */
  readonly reservation?: string
  /** Only nodes for which this expression is true; `true` where it is not given. */
  readonly where: string
  /** A number for each node, higher first. */
  readonly rank?: string
  /** Units, one a node, that start together or not at all: 1 to `NODES_MAX`. */
  readonly nodes: number
  /** How their nodes lie to each other. Absent: in any way. */
  readonly arrangement?: Arrangement
  /** The job is run once for each of these indexes, with `nodes` units each time. Absent: once. */
  readonly array?: ArrayDescription
  /** It runs once these have ended so. */
  readonly after?: readonly Dependency[]
  /** Higher comes first where units wait: from `-PRIORITY_MAX` to `PRIORITY_MAX`; 0 where it is not given. */
  readonly priority?: number
  /** Cores promised to each unit, from 1. */
  readonly cores: number
  /** Memory promised to each unit; `limits.memoryBytes` where it is not given. */
  readonly memoryBytes?: number
  readonly env: Readonly<Record<string, string>>
  /** For people and programs to find it by: nothing is decided by them. */
  readonly labels: Readonly<Record<string, string>>
  readonly limits: UnitLimits
  /** Its units see only the system, read-only, and their sandbox; the network only where `network` is true. Absent: not isolated. */
  readonly isolate?: Isolation
  /** Its units see this file system instead of the system's: a file that `stage` names, else an image that nodes offer under this name. */
  readonly container?: string
  readonly stage: {
    /** Relative paths of files that every unit finds in its sandbox. */
    readonly in: readonly string[]
    /** Files that each node fetches there itself. Absent: none. */
    readonly from?: readonly RemoteFile[]
    /** Patterns of files in each sandbox that can be fetched afterwards. */
    readonly out: readonly string[]
    /** The directory of a volume in which they appear, for each unit (`destinationOf`). Absent: they stay where they are. */
    readonly to?: string
  }
  /** A directory of the sandbox to start in. */
  readonly workdir?: string
  /** How often it may begin anew. */
  readonly retries: Retries
  /** Its program goes on in a sandbox that it has left. Absent: it begins anew with an empty one. */
  readonly checkpoint?: CheckpointPlan
  readonly onNodeLoss: NodeLossChoice
  /** How long it may wait for nodes, each time that it does; without end where absent. */
  readonly queueTimeoutMs?: number
  /** How often its log is told what its units use, while they run. Absent: at their ends alone. */
  readonly sampleMs?: number
  /** Events that its units send when something comes to be so. */
  readonly alerts?: Alerts
  /** Whom it tells of itself. */
  readonly notify?: Notify
}

/** Bounds of a description; what is beyond them is `JOB_MALFORMED`. */
export const NAME_CHARS_MAX = 200
export const RUN_CHARS_MAX = 64 * 1024
export const ARGUMENTS_COUNT_MAX = 4_096
export const EXPRESSION_CHARS_MAX = 16 * 1024
export const ENV_COUNT_MAX = 1_000
export const ENV_CHARS_MAX = 64 * 1024
export const LABELS_COUNT_MAX = 32
export const LABEL_VALUE_CHARS_MAX = 256
export const STAGE_COUNT_MAX = 1_000
export const PATH_CHARS_MAX = 1_024
export const CORES_MAX = 65_536
export const PRIORITY_MAX = 1_000
/** As many as Linux has ids for (`PID_MAX_LIMIT`). */
export const PROCESSES_MAX = 4_194_304
export const TIME_LIMIT_MS_MAX = 366 * 86_400_000
/** Each sample is written down by all who keep the job. */
export const SAMPLE_MS_MIN = 5_000

/** Fields that the design knows and this version does not do: refused by name rather than ignored. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  queue: 'queues',
  gpus: 'GPU allocation (use `where: Gpus >= 1` to select nodes with GPUs)',
}

/**
 * Reads a description from plain data, as YAML or JSON gives it. Fails with `JOB_MALFORMED`, or `JOB_FIELD_UNSUPPORTED` for what only a
 * later version does; `data.path` then leads to the fault (`['limits', 'time']`), `[]` being the whole. A syntax error in `where` or
 * `rank` is an `EXPRESSION_MALFORMED` with that path and with line and column inside the expression.
 */
export function readDescription(value: unknown): JobDescription {
  const job = FieldReader.of(value, [], 'a job description must be a mapping with at least `run: ...`')
  const attached = readAttached(job)
  const reserve = readPassiveView(job)
  const run = readRun(job) ?? ''
  const where = job.expression('where', EXPRESSION_CHARS_MAX)
  const rank = job.expression('rank', EXPRESSION_CHARS_MAX)
  const memoryBytes = job.quantity('memory', parseBytes, 'a size such as `8GiB`')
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
    // What is reserved outlasts who controls it, and so does what was there before.
    onNodeLoss: reserve || attached ? 'wait' : readNodeLossChoice(job),
    ...(attached !== undefined && { attached }),
    ...(reserve !== undefined && { reserve }),
    ...(reservation !== undefined && { reservation }),
    ...(rank !== undefined && { rank }),
    ...(memoryBytes !== undefined && { memoryBytes }),
    ...(isolate !== undefined && { isolate }),
    ...(container !== undefined && { container }),
    ...(workdir !== undefined && { workdir }),
    ...(arrangement !== undefined && { arrangement }),
    ...(array !== undefined && { array }),
    ...(after !== undefined && { after }),
    ...(queueTimeoutMs !== undefined && { queueTimeoutMs }),
    ...(priority !== undefined && { priority }),
    ...(checkpoint !== undefined && { checkpoint }),
    ...(sampleMs !== undefined && { sampleMs }),
    ...(alerts !== undefined && { alerts }),
    ...(notify !== undefined && { notify }),
  }
  job.refuseOthers(UNSUPPORTED)
  // After the fields that nobody knows: one of them may be a misspelt `run`.
  if (run === '' && !reserve && !attached)
    throw malformedJob([], 'a job needs `run`: a shell command, or a list of a program and its arguments')
  checkVolumes(description)
  if (/[\n\r]/.test(description.name)) throw malformedJob(['name'], 'the name must be a single line')
  return description
}

/** The memory that a node promises to one unit. */
export function allocatedBytes(description: Pick<JobDescription, 'memoryBytes' | 'limits'>): number {
  return description.memoryBytes ?? description.limits.memoryBytes ?? 0
}

/** What a node must be to be given the job, beside having the room: the user's `where`, and what the description needs. */
export function requirementOf(description: RequirementFields & Pick<JobDescription, 'where'>): string {
  return needsOf(description).reduce(
    (requirement, { expression }) => `(${requirement}\n) && ${expression}`,
    description.where,
  )
}

type RequirementFields = Pick<JobDescription, 'isolate' | 'container' | 'stage' | 'reserve' | 'checkpoint'>

/** What a field other than `where` asks of a node: in the words of the description, and of its attributes. */
export interface Need {
  readonly text: string
  readonly expression: string
}

export function needsOf(description: RequirementFields): Need[] {
  const { isolate, container, stage, reserve, checkpoint } = description
  const needs: Need[] = []
  if (isolate !== undefined) needs.push({ text: 'isolate', expression: `${ISOLATION_ATTRIBUTE} == true` })
  if (container !== undefined) {
    const isOfNode = !isStaged(container, stage)
    const expression = isOfNode
      ? `identicalMember("${container}", ${IMAGES_ATTRIBUTE})`
      : `${CONTAINERS_ATTRIBUTE} == true`
    needs.push({ text: `container: ${container}`, expression })
  }
  if (checkpoint?.tool !== undefined) {
    const { tool } = checkpoint
    const expression = `identicalMember("${tool}", ${CHECKPOINTERS_ATTRIBUTE})`
    needs.push({ text: `checkpoint: { with: ${tool} }`, expression })
  }
  const [volume] = volumesOf(description)
  if (volume !== undefined) needs.push({ text: `stage: ${volume}:/`, expression: `${VOLUMES_ATTRIBUTE} == true` })
  // What a cluster has is given out by its batch system, also to others.
  if (reserve !== undefined) needs.push({ text: 'reserve', expression: 'BatchSystem =?= undefined' })
  return needs
}

/** What a node that can isolate units says of itself; one that can run them in containers; and which images it has for them. */
export const ISOLATION_ATTRIBUTE = 'Isolation'
export const CONTAINERS_ATTRIBUTE = 'Containers'
export const IMAGES_ATTRIBUTE = 'Images'
/** What a node says of itself whose units may use files of volumes. */
export const VOLUMES_ATTRIBUTE = 'Volumes'
/** Programs of a node that save the processes of units. */
export const CHECKPOINTERS_ATTRIBUTE = 'Checkpointers'
/** What a node says of itself whose daemon is root, and which runs the units of each other member as another user. */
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

/** What most jobs leave out is kept once, however many of them wait. */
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
  if (container === undefined || isStaged(container, stage) || isImageName(container)) return container
  throw malformedJob(['container'], `\`${container}\` is neither a file listed in \`stage\` nor a valid image name`)
}

function isStaged(name: string, stage: JobDescription['stage']): boolean {
  return stage.in.includes(name) || (stage.from ?? []).some((file) => file.name === name)
}

/** Whether a node may offer an image under this name. */
export function isImageName(name: string): boolean {
  return /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/.test(name)
}

function readStage(job: FieldReader): JobDescription['stage'] {
  const stage = job.table('stage')
  if (!stage) return NO_STAGE
  const bounds = { countMax: STAGE_COUNT_MAX, charsMax: PATH_CHARS_MAX }
  const read = { in: stage.paths('in', bounds), out: stage.paths('out', bounds) }
  const from = readRemoteFiles(stage, bounds)
  const to = readDestination(stage, PATH_CHARS_MAX)
  stage.refuseOthers({})
  const names = [...read.in, ...from.map(({ name }) => name)]
  const twice = names.findIndex((name, index) => names.indexOf(name) !== index)
  if (twice !== -1)
    throw malformedJob(
      twice < read.in.length ? ['stage', 'in', twice] : ['stage', 'from'],
      `\`${names[twice]}\` is listed twice`,
    )
  return { ...read, ...(from.length > 0 && { from }), ...(to !== undefined && { to }) }
}

function nameOf(run: string | readonly string[]): string {
  const word = (typeof run === 'string' ? run.trim().split(/\s+/, 1)[0] : run[0]) ?? ''
  const name = word.slice(word.lastIndexOf('/') + 1)
  // The classes of Unicode take a command a millisecond to make.
  const plain = /^[\w.-]*$/.test(name) ? name : name.replaceAll(/[^\p{L}\p{N}._-]/gu, '')
  return plain.slice(0, NAME_CHARS_MAX) || 'job'
}

export interface UnitLimits {
  /** Counts from the start of the unit's process, without the time that it is suspended. */
  readonly timeMs?: number
  readonly memoryBytes?: number
  /** Processes at one time, threads counted each. */
  readonly processesCount?: number
  /** What its sandbox and its `tmp` take on the disk. */
  readonly diskBytes?: number
}

export interface Isolation {
  readonly network: boolean
}
