import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { crc32 } from 'node:zlib'
import { syncDirectory } from '../../../lib/common/disk/index.ts'
import { Mutex, RoostError } from '../../../overlay/index.ts'
import type { ResultEntry } from '../../data/results/index.ts'
import type { JournaledOutcome, UnitOrder } from '../../protocol/index.ts'
import { restoreOrder, storedOrderOf } from '../stored-order.ts'
import { BOOT_ID } from '../unit-directory.ts'

const VERSION = 1
const FRAME_BYTES = 12
const OFFSET_BYTES = 6
/** How many offsets are read at once when listing the index. */
const PAGE_COUNT = 4_096

const syncData = promisify(fs.fdatasync)

export interface JournalHeader {
  readonly type: 'header'
  readonly version: number
  readonly bootId: string
  readonly order: UnitOrder
}

/** The record of an ended element. Its data is stdout, stderr and the contents of its files, in that order. */
export interface ExitRecord {
  readonly type: 'exit'
  readonly element: number
  readonly outcome: JournaledOutcome
  readonly logBytes: readonly [stdout: number, stderr: number]
  readonly changes: readonly ResultEntry[]
  /** The changed files that match `stage.out`. */
  readonly declared: readonly string[]
}

export type JournalRecord =
  | JournalHeader
  | ExitRecord
  | { readonly type: 'claim'; readonly range: number; readonly elements: readonly number[] }
  | { readonly type: 'settled'; readonly elements: readonly number[] }

/**
 * The directory of a range session:
 *
 * - `journal` is append-only. Each record has the lengths of its JSON and its data and a CRC-32 of both, as 32-bit
 *   big-endian numbers, and then those two parts. The first damaged record ends the journal.
 * - `index` is a sparse array of the offset of each element's exit, so that lookups need no memory.
 * - `closed` says that the index and the elements that were copied out are durable, and that nothing is left to recover.
 */
export class JournalFile {
  readonly path: string
  /** The length of the valid records. Known only while the journal is open. */
  bytes = 0
  #syncedBytes = 0
  readonly #syncing = new Mutex()
  #open: { readonly journal: number; readonly index: number } | undefined

  constructor(path: string) {
    this.path = path
  }

  static async create(path: string, order: UnitOrder): Promise<JournalFile> {
    const file = new JournalFile(path)
    fs.mkdirSync(path, 0o700)
    try {
      file.append({ type: 'header', version: VERSION, bootId: BOOT_ID, order: storedOrderOf(order) })
      await Promise.all([syncDirectory(path), syncDirectory(dirname(path))])
      return file
    } catch (thrown) {
      file.release()
      fs.rmSync(path, { recursive: true, force: true })
      throw thrown
    }
  }

  get isClosed(): boolean {
    return fs.existsSync(join(this.path, 'closed'))
  }

  get writtenAtMs(): number {
    return fs.statSync(join(this.path, 'journal'), { throwIfNoEntry: false })?.mtimeMs ?? 0
  }

  /** Appends a record. If that fails, the next one takes its place. */
  append(record: JournalRecord, data: readonly Uint8Array[] = []): void {
    const text = Buffer.from(JSON.stringify(record))
    const framed = Buffer.concat([Buffer.alloc(FRAME_BYTES), text, ...data])
    framed.writeUInt32BE(text.length, 0)
    framed.writeUInt32BE(framed.length - FRAME_BYTES - text.length, 4)
    framed.writeUInt32BE(crc32(framed.subarray(FRAME_BYTES)), 8)
    if (record.type === 'exit') this.#index(record.element, this.bytes)
    writeAt(this.#descriptors.journal, framed, this.bytes)
    this.bytes += framed.length
  }

  /** Makes the records so far durable. The calls that arrive during a sync share the next one. */
  sync(): Promise<void> {
    const wantedBytes = this.bytes
    return this.#syncing.run(async () => {
      if (this.#syncedBytes >= wantedBytes) return
      const { bytes } = this
      await syncData(this.#descriptors.journal)
      this.#syncedBytes = bytes
    })
  }

  /** Yields all records and rebuilds the index. */
  *replay(): Generator<JournalRecord, void, void> {
    for (let found; (found = readRecord(this.#descriptors.journal, this.bytes)); this.bytes = found.end) {
      if (found.record.type === 'exit') this.#index(found.record.element, this.bytes)
      yield found.record
    }
  }

  /** Returns undefined if the header was not fully written. Throws `STORE_FAILED` for an unknown version. */
  readHeader(): JournalHeader | undefined {
    const record = this.#read('journal', (fd) => readRecord(fd, 0))?.record
    if (record?.type !== 'header') return undefined
    if (record.version === VERSION) return record.order && { ...record, order: restoreOrder(record.order) }
    throw new RoostError('STORE_FAILED', `the journal in ${this.path} has the unknown version ${record.version}`, {
      hint: 'run the newer version of roost that wrote it',
    })
  }

  readExit(element: number): { readonly record: ExitRecord; readonly data: Buffer } | undefined {
    const entry = this.#read('index', (fd) => readAt(fd, OFFSET_BYTES, OFFSET_BYTES * element))
    const offset = entry?.length === OFFSET_BYTES ? entry.readUIntBE(0, OFFSET_BYTES) : 0
    const found = offset === 0 ? undefined : this.#read('journal', (fd) => readRecord(fd, offset))
    if (found?.record.type !== 'exit' || found.record.element !== element) return undefined
    return { record: found.record, data: found.data }
  }

  /** Yields the ended elements in order. */
  *elements(): Generator<number, void, void> {
    const hole = Buffer.alloc(OFFSET_BYTES * PAGE_COUNT)
    for (let first = 0; ; first += PAGE_COUNT) {
      const page = this.#read('index', (fd) => readAt(fd, OFFSET_BYTES * PAGE_COUNT, OFFSET_BYTES * first))
      if (!page?.length) return
      if (page.equals(hole)) continue
      for (let at = 0; at + OFFSET_BYTES <= page.length; at += OFFSET_BYTES)
        if (page.readUIntBE(at, OFFSET_BYTES) > 0) yield first + at / OFFSET_BYTES
    }
  }

  async close(): Promise<void> {
    if (this.isClosed) return
    try {
      await this.sync()
      await syncData(this.#descriptors.index)
      fs.writeFileSync(join(this.path, 'closed'), '', { mode: 0o600 })
    } finally {
      this.release()
    }
  }

  /** Closes the descriptors for writing. */
  release(): void {
    for (const fd of Object.values(this.#open ?? {})) fs.closeSync(fd)
    this.#open = undefined
  }

  get #descriptors(): { readonly journal: number; readonly index: number } {
    const { O_RDWR, O_CREAT } = fs.constants
    const open = (name: string): number => fs.openSync(join(this.path, name), O_RDWR | O_CREAT, 0o600)
    return (this.#open ??= { journal: open('journal'), index: open('index') })
  }

  #index(element: number, offset: number): void {
    const entry = Buffer.alloc(OFFSET_BYTES)
    entry.writeUIntBE(offset, 0, OFFSET_BYTES)
    writeAt(this.#descriptors.index, entry, OFFSET_BYTES * element)
  }

  #read<Result>(name: 'journal' | 'index', read: (fd: number) => Result): Result | undefined {
    if (this.#open) return read(this.#open[name])
    const path = `${this.path}/${name}`
    if (!fs.existsSync(path)) return undefined
    const fd = fs.openSync(path, 'r')
    try {
      return read(fd)
    } finally {
      fs.closeSync(fd)
    }
  }
}

/** No valid record is larger. */
const RECORD_BYTES_MAX = 64 * 1024 ** 2

function readRecord(fd: number, offset: number): { record: JournalRecord; data: Buffer; end: number } | undefined {
  const frame = readAt(fd, FRAME_BYTES, offset)
  if (frame.length < FRAME_BYTES) return undefined
  const textBytes = frame.readUInt32BE(0)
  const bytes = textBytes + frame.readUInt32BE(4)
  if (textBytes === 0 || bytes > RECORD_BYTES_MAX) return undefined
  const body = readAt(fd, bytes, offset + FRAME_BYTES)
  if (body.length < bytes || crc32(body) !== frame.readUInt32BE(8)) return undefined
  const record = JSON.parse(body.toString('utf8', 0, textBytes)) as JournalRecord
  return { record, data: body.subarray(textBytes), end: offset + FRAME_BYTES + bytes }
}

/** Reads up to `bytes` from a position in a regular file. */
export function readAt(fd: number, bytes: number, position: number): Buffer {
  const buffer = Buffer.allocUnsafe(bytes)
  return buffer.subarray(0, fs.readSync(fd, buffer, 0, bytes, position))
}

export function writeAt(fd: number, data: Uint8Array, position: number): void {
  for (let done = 0; done < data.length;) done += fs.writeSync(fd, data, done, data.length - done, position + done)
}
