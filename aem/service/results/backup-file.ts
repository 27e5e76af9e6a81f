import { createHash } from 'node:crypto'
import { closeSync, openSync } from 'node:fs'
import { buffer } from 'node:stream/consumers'
import { asRoostError, free, RoostError } from '../../../overlay/index.ts'
import {
  keptFrom,
  SandboxResults,
  UnitLog,
  type UnitDirectory,
  type UnitResults,
  type BackEnd,
  type JournaledElement,
} from '../../execution/index.ts'
import { isScratch } from '../../data/disk/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { OUTPUT_STREAMS, type OutputStream, type UnitOrder } from '../../protocol/index.ts'
import { EntryList, readRange, type FileEntry, type ResultEntries, type ResultEntry } from '../../data/results/index.ts'
import { fitFiles } from './backup-contents.ts'
import { decodeIndex, encodeIndex, type BackupHeader } from './backup-index.ts'
import { FileTable } from './file-table.ts'

/**
 * The backup of a finished unit is one file: a 32-bit length, an index in JSON, stdout, stderr, and the contents of the
 * files in index order. The index lists every result, including those that did not fit.
 */

const LENGTH_BYTES = 4
const INDEX_BYTES_MAX = 64 * 1024 ** 2

export interface PackedBackup {
  readonly order: UnitOrder
  readonly bytes: number
  /** The size of the unit's logs and files, whether they fit or not. */
  readonly wholeBytes: number
  /** Where the logs start in the backup, and what it has of each. */
  readonly logs: Pick<BackupHeader, OutputStream> & { readonly offset: number }
  /** The files whose contents follow the logs. */
  readonly files: Iterable<FileEntry>
  /** Whether the unit wrote neither output nor files. */
  readonly isEmpty: boolean
  readonly hasFiles: boolean
  /** Whether all files and both logs fit. */
  readonly isWhole: boolean
  /** Whether every file could be read too. */
  readonly isComplete: boolean
  chunks(): AsyncIterable<Uint8Array>
}

/** The logs and results of an ended unit. */
interface BackupSource {
  readonly logs: Record<OutputStream, { from: number; readonly to: number }>
  results(): UnitResults
  readLog(stream: OutputStream, from: number, to: number): AsyncIterable<Uint8Array> | Iterable<Uint8Array>
}

/** Packs an ended unit from its journal or its directory. */
export async function packUnit(
  order: UnitOrder,
  launcher: Pick<BackEnd, 'directoryOf' | 'journals'>,
  bytesMax: number,
): Promise<PackedBackup> {
  const logBytes = launcher.journals?.find(order.unitId)?.record.logBytes
  if (!logBytes) return packBackup(order, launcher.directoryOf(order.unitId), bytesMax)
  // Thousands of backups may wait, so they do not keep their data in memory.
  const results = (): JournaledElement => {
    const element = launcher.journals?.find(order.unitId)
    if (element) return element
    throw new RoostError('UNIT_NOT_FOUND', `the files of unit ${order.unitId} have been deleted`)
  }
  const logs = { stdout: { from: 0, to: logBytes[0] }, stderr: { from: 0, to: logBytes[1] } }
  return pack(
    order,
    { logs, results, readLog: (stream, from, to) => [results().logs[stream].subarray(from, to)] },
    bytesMax,
  )
}

export async function packBackup(order: UnitOrder, directory: UnitDirectory, bytesMax: number): Promise<PackedBackup> {
  const source: BackupSource = {
    logs: { stdout: await rangeOf(order, directory, 'stdout'), stderr: await rangeOf(order, directory, 'stderr') },
    results: () => new SandboxResults(order, directory),
    async *readLog(stream, from, to) {
      const log = new UnitLog(order, directory, stream)
      try {
        yield* log.read(from, to)
      } finally {
        log.close()
      }
    },
  }
  return pack(order, source, bytesMax)
}

/** Chooses what fits into `bytesMax`: the end of each log, with at least a quarter each, and the smallest files. */
async function pack(
  order: UnitOrder,
  { logs, results, readLog }: BackupSource,
  bytesMax: number,
): Promise<PackedBackup> {
  const shareOf = (stream: OutputStream): number =>
    Math.min(logs[stream].to - logs[stream].from, Math.floor(bytesMax / 4))
  const logBytes = OUTPUT_STREAMS.reduce((sum, stream) => sum + logs[stream].to - logs[stream].from, 0)
  const roomBytes = bytesMax - shareOf('stdout') - shareOf('stderr')
  const { entries, files, filesBytes, ...all } = await fitFiles(results(), roomBytes)
  const wholeBytes = logBytes + all.wholeBytes
  const isWhole = wholeBytes <= bytesMax
  let left = roomBytes - filesBytes
  for (const stream of OUTPUT_STREAMS) {
    const log = logs[stream]
    left += shareOf(stream)
    log.from = Math.max(log.from, log.to - left)
    left -= log.to - log.from
  }
  const [header, slice] = [{ ...describeJob(order), ...logs }, new TimeSlice()]
  // The index is encoded again for each reader, because it takes several times the memory of `entries`.
  let indexBytes = 0
  for (const piece of encodeIndex(header, entries)) {
    indexBytes += piece.length
    free(piece)
    if (slice.isOver) await slice.next()
  }
  return {
    order,
    bytes: LENGTH_BYTES + indexBytes + bytesMax - left,
    wholeBytes,
    logs: { offset: LENGTH_BYTES + indexBytes, ...logs },
    files,
    isEmpty: entries.length === 0 && logBytes === 0,
    hasFiles: entries.length > 0,
    isWhole,
    isComplete: isWhole && all.isComplete,
    async *chunks() {
      const length = Buffer.allocUnsafe(LENGTH_BYTES)
      length.writeUInt32BE(indexBytes)
      yield length
      yield* encodeIndex(header, entries)
      for (const stream of OUTPUT_STREAMS.filter((name) => logs[name].to > 0))
        yield* readLog(stream, logs[stream].from, logs[stream].to)
      let opened: UnitResults | undefined
      for (const { name, bytes } of files) yield* (opened ??= results()).read(name, bytes)
    },
  }
}

async function rangeOf(
  order: UnitOrder,
  directory: UnitDirectory,
  stream: OutputStream,
): Promise<{ from: number; to: number }> {
  if (directory.isEmpty(stream)) return { from: 0, to: 0 }
  const log = new UnitLog(order, directory, stream)
  try {
    return { from: await keptFrom(directory.stream(stream)), to: log.bytes }
  } finally {
    log.close()
  }
}

/** Yields exactly this range of a backup, or throws. */
export type ReadBackup = (offset: number, bytes: number) => AsyncIterable<Uint8Array>

/** Reads a backup that another node sent. Of its index, it keeps in memory only where each file is. */
export class BackupFile implements UnitResults {
  readonly owner: string
  readonly job: BackupHeader['job']
  readonly #read: ReadBackup
  readonly #header: BackupHeader
  readonly #indexBytes: number
  readonly #logOffsets: Readonly<Record<OutputStream, number>>
  readonly #files: FileTable
  /** Where each file starts, and where the last one ends. */
  readonly #offsets: Float64Array
  /** The first 32 bits of each file's SHA-256, if reads are verified. */
  readonly #checks: readonly number[]

  private constructor(
    read: ReadBackup,
    header: BackupHeader,
    indexBytes: number,
    files: FileTable,
    checks: readonly number[],
  ) {
    this.#checks = checks
    const { owner, job, stdout, stderr } = header
    const start = LENGTH_BYTES + indexBytes
    this.owner = owner
    this.job = job
    this.#read = read
    this.#header = header
    this.#indexBytes = indexBytes
    this.#logOffsets = { stdout: start, stderr: start + stdout.to - stdout.from }
    this.#files = files
    const { sizes } = files
    const offsets = (this.#offsets = new Float64Array(sizes.length + 1))
    offsets[0] = this.#logOffsets.stderr + stderr.to - stderr.from
    sizes.forEach((bytes, at) => (offsets[at + 1] = offsets[at]! + bytes))
  }

  /** Opens a file by its path, whose contents are then verified as they are read, or a backup that may still be arriving. */
  static async open(source: string | ReadBackup): Promise<BackupFile> {
    const read: ReadBackup = typeof source === 'string' ? (offset, bytes) => readExactly(source, offset, bytes) : source
    const [table, checks] = [new FileTable(), [] as number[]]
    const add = (entry: ResultEntry): void => {
      if (entry.type !== 'file' || entry.isOmitted) return
      table.set(entry.name, entry.bytes)
      if (typeof source === 'string' && entry.sha256) checks[table.positionOf(entry.name)!] = checkOf(entry.sha256)
    }
    try {
      const length = (await buffer(read(0, LENGTH_BYTES))).readUInt32BE()
      const header = await decodeIndex(read(LENGTH_BYTES, Math.min(length, INDEX_BYTES_MAX)), add)
      return new BackupFile(read, header, length, table, checks)
    } catch (cause) {
      throw damaged(cause)
    }
  }

  async entries(): Promise<ResultEntries> {
    const entries = new EntryList()
    await this.#visit((entry) => entries.push(entry))
    return entries
  }

  /** Returns whether a file or the start of a log is missing. Files in `HOME` and `/tmp` do not count. */
  async hasGaps(): Promise<boolean> {
    if (OUTPUT_STREAMS.some((stream) => this.#header[stream].from > 0)) return true
    let hasOmitted = false
    await this.#visit(
      (entry) => (hasOmitted ||= entry.type === 'file' && entry.isOmitted === true && !isScratch(entry.name)),
    )
    return hasOmitted
  }

  /** Returns the size of a file, if its contents are stored. */
  sizeOf(name: string): number | undefined {
    return this.#locate(name)?.bytes
  }

  read(name: string, bytes: number): AsyncIterable<Uint8Array> {
    const file = this.#locate(name)
    if (!file) throw new RoostError('RESULTS_UNAVAILABLE', `${JSON.stringify(name)} is not in the backup`)
    const contents = this.#read(file.offset, Math.min(bytes, file.bytes))
    return file.check === undefined || bytes < file.bytes ? contents : verified(contents, file.check)
  }

  /** Yields a log from an offset. If that part did not fit, the error's `data.from` is the first stored offset. */
  log(stream: OutputStream, offset: number): AsyncIterable<Uint8Array> {
    const { from, to } = this.#header[stream]
    if (offset >= from) return this.#read(this.#logOffsets[stream] + offset - from, to - offset)
    const message = `the unit's node is unavailable or has deleted its files, and ${stream} was too large for the backup`
    throw new RoostError('RESULTS_UNAVAILABLE', `${message}: its first ${from} bytes are missing`, { data: { from } })
  }

  async #visit(visit: (entry: ResultEntry) => void): Promise<void> {
    const index = this.#read(LENGTH_BYTES, Math.min(this.#indexBytes, INDEX_BYTES_MAX))
    await decodeIndex(index, visit).catch((cause: unknown) => Promise.reject(damaged(cause)))
  }

  #locate(
    name: string,
  ): { readonly offset: number; readonly bytes: number; readonly check: number | undefined } | undefined {
    const at = this.#files.positionOf(name)
    if (at === undefined) return undefined
    return { offset: this.#offsets[at]!, bytes: this.#offsets[at + 1]! - this.#offsets[at]!, check: this.#checks[at] }
  }
}

function checkOf(sha256: string): number {
  return Number.parseInt(sha256.slice(0, 8), 16)
}

/** Holds back the last chunk until all are verified, so that no reader gets a whole file that is wrong. */
async function* verified(chunks: AsyncIterable<Uint8Array>, check: number): AsyncGenerator<Uint8Array, void, void> {
  const hash = createHash('sha256')
  let last: Uint8Array | undefined
  for await (const chunk of chunks) {
    if (last) yield last
    hash.update(chunk)
    last = chunk
  }
  if (checkOf(hash.digest('hex')) !== check) throw damaged(undefined)
  if (last) yield last
}

/** Returns whether a backup's contents are at fault, rather than the attempt to read them. */
export function isDamage(thrown: unknown): boolean {
  const { data, cause } = asRoostError(thrown)
  return data?.['isDamaged'] === true && (cause as NodeJS.ErrnoException | undefined)?.syscall === undefined
}

function damaged(cause: unknown): RoostError {
  const message = 'the backup of the unit is damaged; another try uses another copy, if there is one'
  return new RoostError('RESULTS_UNAVAILABLE', message, { cause, data: { isDamaged: true } })
}

async function* readExactly(path: string, offset: number, bytes: number): AsyncGenerator<Uint8Array, void, void> {
  const fd = openSync(path, 'r')
  let left = bytes
  try {
    for await (const chunk of readRange(fd, offset, offset + bytes)) {
      left -= chunk.length
      yield chunk
    }
  } finally {
    closeSync(fd)
  }
  if (left > 0) throw new RoostError('RESULTS_UNAVAILABLE', 'the backup of the unit is truncated')
}

/** Returns what a reader of a unit's results needs to know about its job. */
export function describeJob(order: UnitOrder): Pick<BackupHeader, 'owner' | 'job'> {
  const job = {
    hasFolder: Boolean(order.folder?.here),
    outputs: order.outputs,
    unitsCount: order.tasks ? 1 : order.count,
    elementsCount: order.array?.count ?? 1,
    // Whole seconds make the backups of elements that wrote nothing equal, so that they can share a file.
    endedAtMs: order.array ? 1_000 * Math.floor(Date.now() / 1_000) : Date.now(),
  }
  return { owner: order.owner, job }
}
