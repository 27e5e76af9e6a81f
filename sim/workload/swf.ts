import { malformed } from '../population/index.ts'

/**
 * One job in Standard Workload Format 2.2 (Chapin et al., "Benchmarks and standards for the evaluation of parallel job
 * schedulers", JSSPP 1999; maintained by Feitelson's Parallel Workloads Archive). Fields given as -1 are omitted.
 */
export interface SwfRecord {
  readonly line: number
  readonly job: number
  /** Seconds since the start of the log. */
  readonly submitS: number
  readonly waitS?: number
  readonly runS?: number
  readonly processors?: number
  readonly cpuS?: number
  /** Memory used per processor. */
  readonly usedMemoryKib?: number
  readonly askedProcessors?: number
  readonly askedS?: number
  /** Memory requested per processor. */
  readonly askedMemoryKib?: number
  /** 0 failed, 1 completed, 2 to 4 parts of a job that was checkpointed, 5 cancelled. */
  readonly status?: number
  readonly user?: number
  readonly group?: number
  readonly executable?: number
  readonly queue?: number
  readonly partition?: number
  /** The job's dependencies. The format allows one; this parser also accepts several joined by `&`. */
  readonly after: readonly number[]
  /** The time between the end of the dependencies and the submission. */
  readonly thinkS?: number
  readonly hasExtraFields?: true
}

/** The metadata in the comments at the top of a log. */
export interface SwfHeader {
  /** All `; Name: value` lines. If a name repeats, the first value counts. */
  readonly fields: ReadonlyMap<string, string>
  readonly processorsMax?: number
  readonly nodesMax?: number
  /** When the log began, in Unix time. */
  readonly unixStartS?: number
}

const HEADER_FIELDS_MAX = 1_000
const PRECEDING_COUNT_MAX = 1_000
const NUMBER_MAX = 1e15

/** The format's columns, in order. Times and memory may have a fraction; the others are integers. */
const COLUMNS = [
  { name: 'job', isInteger: true, words: 'job number' },
  { name: 'submitS', isInteger: false, words: 'submit time' },
  { name: 'waitS', isInteger: false, words: 'wait time' },
  { name: 'runS', isInteger: false, words: 'run time' },
  { name: 'processors', isInteger: true, words: 'processors' },
  { name: 'cpuS', isInteger: false, words: 'CPU time' },
  { name: 'usedMemoryKib', isInteger: false, words: 'used memory' },
  { name: 'askedProcessors', isInteger: true, words: 'requested processors' },
  { name: 'askedS', isInteger: false, words: 'requested time' },
  { name: 'askedMemoryKib', isInteger: false, words: 'requested memory' },
  { name: 'status', isInteger: true, words: 'status' },
  { name: 'user', isInteger: true, words: 'user' },
  { name: 'group', isInteger: true, words: 'group' },
  { name: 'executable', isInteger: true, words: 'executable' },
  { name: 'queue', isInteger: true, words: 'queue' },
  { name: 'partition', isInteger: true, words: 'partition' },
  { name: 'after', isInteger: true, words: 'preceding job' },
  { name: 'thinkS', isInteger: false, words: 'think time' },
] as const
const AFTER_PLACE = COLUMNS.findIndex(({ name }) => name === 'after')

/**
 * Parses jobs lazily. Ignores columns after the 18th, and a line of column names before the first job. Throws `USAGE`
 * with file and line for a missing or non-numeric field, or a dependency on a later job.
 */
export function readSwf(lines: Iterable<string>, file: string): { header: SwfHeader; records: Iterable<SwfRecord> } {
  const source = numbered(lines)
  const fields = new Map<string, string>()
  let first = source.next()
  for (; !first.done; first = source.next()) {
    const { text, line } = first.value
    if (text.startsWith(';')) note(text, fields, file, line)
    else if (text !== '' && !isNames(text)) break
  }
  return { header: headerOf(fields), records: records(first, source, file) }
}

interface Line {
  readonly text: string
  readonly line: number
}

function* numbered(lines: Iterable<string>): Generator<Line, undefined> {
  let line = 0
  // Trimming also removes a byte order mark.
  for (const text of lines) yield { text: text.trim(), line: ++line }
}

function* records(first: IteratorResult<Line, undefined>, rest: Iterator<Line>, file: string): Generator<SwfRecord> {
  for (let next: IteratorResult<Line, unknown> = first; !next.done; next = rest.next()) {
    const { text, line } = next.value
    if (text !== '' && !text.startsWith(';')) yield recordOf(text, file, line)
  }
}

function recordOf(text: string, file: string, line: number): SwfRecord {
  const cells = text.split(/\s+/)
  if (cells.length < COLUMNS.length)
    throw malformed(file, line, `${cells.length} fields; a job in Standard Workload Format has ${COLUMNS.length}`)
  const values: Record<string, unknown> = { line, ...(cells.length > COLUMNS.length && { hasExtraFields: true }) }
  for (const [place, { name, isInteger, words }] of COLUMNS.entries()) {
    if (place === AFTER_PLACE) continue
    const value = Number(cells[place]!)
    if (!/^-?\d+(\.\d*)?$/.test(cells[place]!) || value > NUMBER_MAX || (isInteger && !Number.isInteger(value)))
      throw malformed(
        file,
        line,
        `field ${place + 1} (${words}) is "${cells[place]}", not a ${isInteger ? 'whole ' : ''}number`,
      )
    if (value >= 0) values[name] = value
  }
  for (const needed of [0, 1])
    if (values[COLUMNS[needed]!.name] === undefined)
      throw malformed(file, line, `there is no ${COLUMNS[needed]!.words}`)
  const { job } = values as { job: number }
  return { ...values, after: precedingOf(cells[AFTER_PLACE]!, job, file, line) } as unknown as SwfRecord
}

function precedingOf(cell: string, job: number, file: string, line: number): readonly number[] {
  if (/^-\d+$/.test(cell)) return []
  const numbers = cell.split('&')
  if (numbers.length > PRECEDING_COUNT_MAX)
    throw malformed(file, line, `more than ${PRECEDING_COUNT_MAX} preceding jobs`)
  return numbers.map((text) => {
    if (!/^\d{1,15}$/.test(text)) throw malformed(file, line, `"${text}" is not the number of a preceding job`)
    if (Number(text) >= job) throw malformed(file, line, `job ${job} waits for job ${text}, which does not precede it`)
    return Number(text)
  })
}

function isNames(text: string): boolean {
  return /^[a-z_]+\s+[a-z_]+\s/i.test(text)
}

function note(text: string, fields: Map<string, string>, file: string, line: number): void {
  const match = /^;\s*([A-Za-z][\w ]*?)\s*:\s*(.*)$/.exec(text)
  if (!match || fields.has(match[1]!)) return
  if (fields.size === HEADER_FIELDS_MAX) throw malformed(file, line, `more than ${HEADER_FIELDS_MAX} header fields`)
  fields.set(match[1]!, match[2]!.trim())
}

function headerOf(fields: ReadonlyMap<string, string>): SwfHeader {
  const whole = (name: string): number | undefined => {
    const match = /^\d{1,15}/.exec(fields.get(name) ?? '')
    return match ? Number(match[0]) : undefined
  }
  const known = { processorsMax: whole('MaxProcs'), nodesMax: whole('MaxNodes'), unixStartS: whole('UnixStartTime') }
  return { fields, ...Object.fromEntries(Object.entries(known).filter(([, value]) => value !== undefined)) }
}
