import { closeSync, openSync, readSync } from 'node:fs'
import { StringDecoder } from 'node:string_decoder'
import { RoostError } from '../../overlay/error/index.ts'
import { malformed, refuseCompressed } from '../population/index.ts'
import { readSwf, type SwfHeader, type SwfRecord } from './swf.ts'

const CHUNK_BYTES = 64 * 1024
const LINE_CHARS_MAX = 16_384

/** A job to schedule, with its requests and its actual run time. Times are relative to the first submission. */
export interface WorkloadJob {
  readonly id: number
  readonly submitMs: number
  readonly cores: number
  readonly runMs: number
  /** The requested time limit, which `runMs` never exceeds. */
  readonly limitMs?: number
  /** The memory of the whole job. */
  readonly memoryBytes: number
  /** The user's number. Jobs without a user share -1. */
  readonly user: number
  /** Jobs of this workload that must have ended `thinkMs` earlier. */
  readonly after: readonly number[]
  readonly thinkMs: number
}

export interface Workload {
  readonly header: SwfHeader
  /** The jobs, in order of submission. */
  readonly jobs: readonly WorkloadJob[]
  /** The cores of the logged machine or, if the log does not say, of the widest job. */
  readonly cores: number
  readonly omitted: {
    /** Jobs cancelled before they started, or without a run time or processor count. */
    readonly neverRan: number
    /** Jobs wider than `coresMax` or than the logged machine. */
    readonly tooWide: number
    /** Jobs excluded by the user or time filter. */
    readonly unwanted: number
  }
  /** The number of jobs whose logged run time was truncated to their limit. */
  readonly cutCount: number
  /** The number of jobs with fields after the format's 18, which are ignored. */
  readonly overlongCount: number
  /** The line of the first job that was not read, if `countMax` was reached before the end. */
  readonly unreadLine: number | undefined
}

export interface WorkloadFilter {
  /** Stops after this many jobs have been kept. */
  readonly countMax?: number
  readonly coresMax?: number
  readonly users?: ReadonlySet<number>
  /** The start of the time window, relative to the start of the log. */
  readonly fromMs?: number
  readonly untilMs?: number
  /** Multiplies the arrival rate: 2 doubles the load with the same jobs. */
  readonly loadFactor?: number
}

/** The limit on jobs in a workload, which is held in memory. */
const JOBS_COUNT_MAX = 2_000_000

/**
 * Reads a workload file. Throws `USAGE` with file and line if it is malformed, has no usable job, repeats a job number
 * or exceeds `JOBS_COUNT_MAX`.
 */
export function readWorkload(flag: string, file: string, filter: WorkloadFilter = {}): Workload {
  return workloadOf(readLines(flag, file), file, filter)
}

export function workloadOf(lines: Iterable<string>, file: string, filter: WorkloadFilter = {}): Workload {
  const loadFactor = filter.loadFactor ?? 1
  if (!(loadFactor > 0)) throw new RoostError('USAGE', `the load factor must be positive, not ${loadFactor}`)
  const { header, records } = readSwf(lines, file)
  const coresMax = Math.min(filter.coresMax ?? Infinity, header.processorsMax ?? Infinity)
  const omitted = { neverRan: 0, tooWide: 0, unwanted: 0 }
  const seen = new Set<number>()
  const kept = new Map<number, WorkloadJob>()
  let cutCount = 0
  let overlongCount = 0
  let unreadLine: number | undefined
  for (const record of records) {
    if (kept.size === filter.countMax) {
      unreadLine = record.line
      break
    }
    if (seen.has(record.job)) throw malformed(file, record.line, `duplicate job number ${record.job}`)
    if (seen.size === JOBS_COUNT_MAX) throw malformed(file, record.line, `more than ${JOBS_COUNT_MAX} jobs`)
    seen.add(record.job)
    if (record.hasExtraFields) overlongCount++
    const cores = coresOf(record)
    if (record.runS === undefined || cores === undefined) omitted.neverRan++
    else if (cores > coresMax) omitted.tooWide++
    else if (!isWanted(record, filter)) omitted.unwanted++
    else {
      if (record.runS > limitOf(record)) cutCount++
      kept.set(record.job, jobOf(record, cores, record.runS, kept))
    }
  }
  if (kept.size === 0) throw malformed(file, 1, 'the file has no job that ran and matches the filter')
  const jobs = inTime([...kept.values()], loadFactor)
  const widest = jobs.reduce((most, { cores }) => Math.max(most, cores), 1)
  return {
    header,
    jobs,
    cores: filter.coresMax ?? header.processorsMax ?? widest,
    omitted,
    cutCount,
    overlongCount,
    unreadLine,
  }
}

/** Describes the jobs that reading a log left out or changed. */
export function readingWarnings(
  { jobs, header, omitted, cutCount, overlongCount, unreadLine }: Workload,
  file: string,
): string[] {
  const { neverRan, tooWide, unwanted } = omitted
  const readCount = jobs.length + neverRan + tooWide + unwanted
  return [
    unreadLine !== undefined &&
      `${file}: only the first ${jobs.length} usable jobs were read. Those from line ${unreadLine} on were left out.`,
    neverRan > 0 && `${file}: left out ${neverRan} of ${readCount} jobs, which have no run time or no processors.`,
    tooWide > 0 &&
      `${file}: left out ${tooWide} of ${readCount} jobs, which are wider than its MaxProcs of ${header.processorsMax}.`,
    overlongCount > 0 && `${file}: ignored the fields after the 18th in ${overlongCount} of ${readCount} jobs.`,
    cutCount > 0 && `${file}: cut the run time of ${cutCount} of ${jobs.length} jobs to their requested time.`,
  ].filter((warning) => warning !== false)
}

/** Returns the share of the cores that the jobs would keep busy in the long run. Above 1 the queue grows. */
export function offeredLoad(jobs: readonly WorkloadJob[], cores: number): number {
  const spanMs = (jobs.at(-1)?.submitMs ?? 0) - (jobs[0]?.submitMs ?? 0)
  const workMs = jobs.reduce((sum, { cores: taken, runMs }) => sum + taken * runMs, 0)
  return spanMs === 0 ? Infinity : workMs / (cores * spanMs)
}

function isWanted({ submitS, user }: SwfRecord, { users, fromMs, untilMs }: WorkloadFilter): boolean {
  const atMs = submitS * 1_000
  return (!users || users.has(user ?? -1)) && atMs >= (fromMs ?? 0) && atMs < (untilMs ?? Infinity)
}

/** Returns the requested processors, or else the allocated ones. Returns undefined if both are missing or 0. */
function coresOf({ askedProcessors, processors }: SwfRecord): number | undefined {
  return askedProcessors || processors || undefined
}

/** Returns the time limit in seconds. A limit of 0 means unlimited. */
function limitOf({ askedS }: SwfRecord): number {
  return askedS || Infinity
}

function jobOf(record: SwfRecord, cores: number, runS: number, known: ReadonlyMap<number, WorkloadJob>): WorkloadJob {
  const limitS = limitOf(record)
  return {
    id: record.job,
    submitMs: record.submitS * 1_000,
    cores,
    runMs: Math.min(runS, limitS) * 1_000,
    ...(limitS === Infinity ? {} : { limitMs: limitS * 1_000 }),
    memoryBytes: (record.askedMemoryKib ?? 0) * 1_024 * cores,
    user: record.user ?? -1,
    // Drop dependencies on jobs that precede the log or were omitted.
    after: record.after.filter((job) => known.has(job)),
    thinkMs: (record.thinkS ?? 0) * 1_000,
  }
}

function inTime(jobs: readonly WorkloadJob[], loadFactor: number): WorkloadJob[] {
  const sorted = jobs.toSorted((one, other) => one.submitMs - other.submitMs || one.id - other.id)
  const firstMs = sorted[0]!.submitMs
  return sorted.map((job) => ({ ...job, submitMs: (job.submitMs - firstMs) / loadFactor }))
}

/**
 * Streams the lines of the file that a flag names, without their LF or CRLF, because job archives have millions. Throws
 * `USAGE` if the file is unreadable or a line exceeds `LINE_CHARS_MAX`.
 */
function* readLines(flag: string, file: string): Generator<string> {
  const handle = attempt(flag, file, () => openSync(file, 'r'))
  try {
    const chunk = Buffer.alloc(CHUNK_BYTES)
    const decoder = new StringDecoder('utf8')
    let rest = ''
    let line = 1
    for (;;) {
      const bytesCount = attempt(flag, file, () => readSync(handle, chunk))
      if (line === 1 && rest === '') refuseCompressed(flag, file, chunk)
      const isLast = bytesCount === 0
      const pieces = (rest + (isLast ? decoder.end() : decoder.write(chunk.subarray(0, bytesCount)))).split('\n')
      rest = isLast ? '' : pieces.pop()!
      for (const piece of pieces) {
        check(piece, file, line++)
        yield piece.endsWith('\r') ? piece.slice(0, -1) : piece
      }
      check(rest, file, line)
      if (isLast) return
    }
  } finally {
    closeSync(handle)
  }
}

function check(piece: string, file: string, line: number): void {
  if (piece.trim().includes('\r'))
    throw malformed(file, line, 'the file has CR line endings; convert it with `mac2unix`')
  if (piece.length > LINE_CHARS_MAX) throw malformed(file, line, `more than ${LINE_CHARS_MAX} characters`)
}

function attempt<Result>(flag: string, file: string, action: () => Result): Result {
  try {
    return action()
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    const what = code === 'ENOENT' ? 'cannot find file' : `cannot read (${code})`
    throw new RoostError('USAGE', `${flag}: ${what} ${file}`, { cause, file })
  }
}
