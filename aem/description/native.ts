import { LineCounter, parseAllDocuments, parseDocument, type Document, type YAMLError } from 'yaml'
import { NESTED_TOO_DEEPLY, resolveTrees } from '../../lib/common/yaml/index.ts'
import { portableDuration } from '../../lib/terminal/index.ts'
import { asRoostError, RoostError, type Plain } from '../../overlay/index.ts'
import { malformedJob, mapJob, readDescription, type FieldPath, type Mappings } from '../protocol/index.ts'
import { slurmSeconds } from './batch-time.ts'
import { where, type JobText } from './job-text.ts'
import { withUtcTimes } from './times/index.ts'
import { positionIn, positionOf, type Position } from './position.ts'
import { keepTypedText } from './typed-text.ts'

const COUNTS = [
  ...['nodes', 'cores', 'priority', 'limits.processes', 'retry.node-loss', 'retry.exit', 'retry.codes', 'attach.pid'],
  ...['spread.min', 'pack.max', 'reserve.spread.min', 'reserve.pack.max', 'gpus', 'gpus.count'],
  ...['tasks', 'tasks.count', 'tasks.per-node', 'tasks.cores', 'tasks.gpus'],
]
const BOOLEANS = [
  'hold',
  'singleton',
  'stage.here',
  'isolate',
  'isolate.network',
  'exclusive',
  'checkpoint',
  'resume',
  'kerberos',
  'with-registry-auth',
]
const DURATIONS = [
  'grace',
  'signal.before',
  'after.delay',
  'limits.time',
  'queue-timeout',
  'sample',
  'checkpoint.every',
  'checkpoint.within',
  'resume.every',
  'reserve.for',
]

/**
 * Parses one or more jobs in the native format, YAML 1.2 or JSON. Several jobs are separate YAML documents or a list
 * under `jobs`. Throws like `readDescription`, adding file, line and column. Duplicate keys, foreign tags and alias
 * bombs are `JOB_MALFORMED`.
 */
export function parseNative(text: string, file: string, mappings: Mappings = {}): readonly JobText[] {
  // A lone CR is a line break in YAML, but not to this parser: a comment would swallow the rest of the file.
  return parsePlain(text.replaceAll(/\r(?!\n)/g, '\n'), file).flatMap(({ raw, source }) =>
    jobsIn(mapped(raw, mappings, source), source),
  )
}

function mapped(raw: Plain, mappings: Mappings, source: Source): Plain {
  try {
    return mapJob(raw, mappings)
  } catch (thrown) {
    throw placed(asRoostError(thrown), [], source)
  }
}

export interface PlacedFields {
  readonly fields: Readonly<Record<string, Plain>>
  readonly positionOf: (path: FieldPath) => Position
}

/** Parses the fields of a job whose `run` is supplied separately. Throws like `parseNative`. */
export function parseFields(text: string, file: string, mappings: Mappings = {}): PlacedFields {
  const [{ raw: written, source }, another] = parsePlain(text, file) as [Parsed, ...Parsed[]]
  if (another)
    throw placed(malformedJob([], 'expected one YAML document, but a second one starts here'), [], another.source)
  const raw = mapped(written, mappings, source)
  const isTable = typeof raw === 'object' && raw !== null && !Array.isArray(raw)
  if (isTable && Object.hasOwn(raw, 'run'))
    throw placed(malformedJob(['run'], 'not allowed in a script; the job runs the script itself'), [], source)
  readJob(isTable ? withPlaceholders(raw as PlacedFields['fields']) : raw, [], source)
  return {
    fields: withUtcTimes(normalizeSpellings(raw)) as PlacedFields['fields'],
    positionOf: (path) => positionOf(source, path),
  }
}

/**
 * Fills in what the rest of a script may supply, so that its `#ROOST` fields can be validated on their own. `batch` is
 * for the script's reader, and is not a job field.
 */
function withPlaceholders({ batch: _batch, ...fields }: PlacedFields['fields']): Plain {
  const { stage } = fields
  const hasDestination = typeof stage === 'object' && stage !== null && 'to' in stage
  return { run: 'true', ...fields, ...(hasDestination && { stage: { out: ['*'], ...stage } }) }
}

interface Parsed {
  readonly raw: Plain
  readonly source: Source
}

function parsePlain(text: string, file: string): readonly Parsed[] {
  const lineCounter = new LineCounter()
  const documents = parse(text, { file, lineCounter })
  for (const document of documents) {
    const [fault] = [...document.errors, ...document.warnings]
    if (fault) throw malformed(messageOf(fault), positionIn(lineCounter, fault.pos[0]), { file, text, fault })
  }
  resolveTrees(documents, (node, message) =>
    malformed(message, positionIn(lineCounter, node.range?.[0] ?? 0), { file, text }),
  )
  return documents.map((document) => ({
    raw: toPlain(document, { file, text }),
    source: { document, lineCounter, file, text },
  }))
}

function jobsIn(raw: Plain, source: Source): readonly JobText[] {
  const isTable = typeof raw === 'object' && raw !== null && !Array.isArray(raw)
  if (!isTable || !Object.hasOwn(raw, 'jobs')) return [readJob(raw, [], source)]
  const { jobs, ...others } = raw as Readonly<Record<string, Plain>>
  const [other] = Object.keys(others)
  if (other !== undefined)
    throw placed(malformedJob([other], `\`${other}\` must be inside one of the entries of \`jobs\``), [], source)
  if (!Array.isArray(jobs) || jobs.length === 0)
    throw placed(malformedJob(['jobs'], 'expected a list of jobs'), [], source)
  return jobs.map((job: Plain, index) => readJob(job, ['jobs', index], source))
}

/** Validates the job found at the path `at` in its document. */
function readJob(written: Plain, at: FieldPath, source: Source): JobText {
  const place = (error: RoostError): RoostError => placed(error, at, source)
  try {
    const raw = withUtcTimes(normalizeSpellings(written))
    return { raw, description: readDescription(raw), notes: [], placed: place }
  } catch (thrown) {
    throw place(asRoostError(thrown))
  }
}

interface Source {
  readonly document: Document.Parsed
  readonly lineCounter: LineCounter
  readonly file: string
  readonly text: string
}

/** Returns the first line of a parser error. The rest is meant for developers. */
function messageOf(fault: YAMLError): string {
  if (fault.code === 'RESOURCE_EXHAUSTION') return NESTED_TOO_DEEPLY
  return fault.message.split('\n')[0]!
}

function parse(
  text: string,
  { file, lineCounter }: { file: string; lineCounter: LineCounter },
): readonly Document.Parsed[] {
  try {
    const documents = parseAllDocuments(text, { ...YAML_OPTIONS, lineCounter })
    return documents.length > 0
      ? (documents as Document.Parsed[])
      : [parseDocument(text, { ...YAML_OPTIONS, lineCounter })]
  } catch (fault) {
    // The parser's stack overflowed.
    throw malformed(fault instanceof RangeError ? NESTED_TOO_DEEPLY : String(fault), undefined, { file, text, fault })
  }
}

const YAML_OPTIONS = {
  prettyErrors: false,
  // `resolveTrees` finds duplicate keys.
  uniqueKeys: false,
  stringKeys: true,
  merge: false,
  version: '1.2',
  schema: 'core',
  resolveKnownTags: false,
} as const

function toPlain(document: Document.Parsed, source: { file: string; text: string }): Plain {
  try {
    return keepTypedText(document.toJS() as Plain, document)
  } catch (fault) {
    const message = fault instanceof Error ? fault.message : String(fault)
    throw malformed(message, undefined, { ...source, fault })
  }
}

function malformed(
  message: string,
  position: Position | undefined,
  { file, text, fault }: { file: string; text: string; fault?: unknown },
): RoostError {
  return new RoostError('JOB_MALFORMED', where(file, position, message), {
    ...position,
    file,
    data: { source: text },
    cause: fault,
  })
}

/** Returns a copy of `error` with the file position of its field, or of the faulty part of an expression. */
function placed(error: RoostError, at: FieldPath, source: Source): RoostError {
  const path = [...at, ...((error.data?.['path'] ?? []) as FieldPath)]
  const inside = error.line === undefined ? undefined : { line: error.line, column: error.column ?? 1 }
  const position = positionOf(source, path, { inside, isKey: error.data?.['at'] === 'key' })
  // The position in the file replaces the position in the expression.
  const message = inside ? error.message.replace(/line \d+, column \d+: /, '') : error.message
  return new RoostError(error.code, where(source.file, position, message), {
    ...position,
    file: source.file,
    hint: error.hint,
    data: { path, source: source.text },
    cause: error,
  })
}

/**
 * Rewrites a job's quoted numbers, quoted booleans, weeks and times such as `1:30:00` in the form that daemons accept.
 * Throws `JOB_MALFORMED` for an ambiguous time.
 */
export function normalizeSpellings(value: Plain, path: FieldPath = []): Plain {
  if (Array.isArray(value)) return value.map((item: Plain) => normalizeSpellings(item, path))
  if (typeof value === 'object' && value !== null)
    return Object.fromEntries(
      Object.entries(value).map(([key, item]) => [key, normalizeSpellings(item, [...path, key])]),
    )
  if (typeof value !== 'string') return value
  const field = path.join('.')
  if (COUNTS.includes(field) && /^[-+]?\d{1,15}$/.test(value)) return Number(value)
  if (BOOLEANS.includes(field) && /^(true|false)$/i.test(value)) return value.toLowerCase() === 'true'
  if (!DURATIONS.includes(field)) return value
  return value.includes(':') ? normalizeTime(value, path) : portableDuration(value)
}

function normalizeTime(text: string, path: FieldPath): string {
  // Slurm reads `1:30` as minutes and seconds, LSF as hours and minutes.
  const [, first, second] = /^(\d+):(\d+)$/.exec(text) ?? []
  if (first !== undefined)
    throw malformedJob(path, `\`${text}\` is ambiguous; write \`${first}h${second}m\` or \`${first}m${second}s\``)
  const seconds = slurmSeconds(text)
  return seconds === undefined ? text : `${seconds}s`
}
