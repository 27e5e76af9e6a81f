import { randomBytes } from 'node:crypto'
import { ftruncateSync, writeSync } from 'node:fs'
import { open, rm, stat, type FileHandle } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { syncDirectory, writeFileAtomic } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { frameOf } from './frames.ts'
import {
  JOURNAL_VERSION,
  parseJournal,
  type JournalContents,
  type JournalHeader,
  type JournalRecord,
} from './records.ts'

const [LOCK_EX, LOCK_NB] = [2, 4]

let flock: ((fd: number, operation: number) => number) | undefined

/**
 * The local file that holds the changes that a mount has acknowledged but not committed. Its writer holds a `flock`, so
 * a journal that can be locked has been abandoned.
 */
export class Journal {
  readonly path: string
  sizeBytes = 0
  readonly #file: FileHandle
  #headerBytes = 0
  #isNameSynced = false

  private constructor(path: string, file: FileHandle) {
    this.path = path
    this.#file = file
  }

  static async create(directory: string, header: JournalHeader): Promise<Journal> {
    if ((await stat(directory)).uid !== process.getuid?.())
      throw new RoostError('EACCES', `${directory} belongs to another user`)
    const path = join(directory, `${header.volume}.${randomBytes(4).toString('hex')}.journal`)
    const journal = await Journal.lock(path, 'wx')
    if (!journal) throw new RoostError('EBUSY', `cannot lock ${path}`)
    try {
      journal.#write(frameOf({ version: JOURNAL_VERSION, ...header }))
    } catch (thrown) {
      await journal.remove()
      throw thrown
    }
    journal.#headerBytes = journal.sizeBytes
    return journal
  }

  /** Opens a journal. Returns undefined if it is in use or has been removed. */
  static async lock(path: string, flags = 'r+'): Promise<Journal | undefined> {
    flock ??= (await import('koffi')).default.load(null).func('int flock(int, int)')
    const file = await open(path, flags, 0o600).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw error
    })
    if (file && flock(file.fd, LOCK_EX | LOCK_NB) === 0 && (await file.stat()).nlink > 0) return new Journal(path, file)
    await file?.close()
    return undefined
  }

  /** Reads the valid records and cuts off the rest. A damaged journal is first copied to `PATH.damaged`. */
  async read(): Promise<JournalContents> {
    const bytes = await this.#file.readFile()
    const contents = parseJournal(bytes)
    if (contents.isDamaged) await writeFileAtomic(`${this.path}.damaged`, bytes)
    this.#truncate(contents.validBytes)
    return contents
  }

  /** Appends a record, which then survives this process. It survives the machine after the next `sync`. */
  append(record: JournalRecord): void {
    this.#write(frameOf(record))
  }

  async sync(): Promise<void> {
    await this.#file.datasync()
    if (!this.#isNameSynced) await syncDirectory(dirname(this.path))
    this.#isNameSynced = true
  }

  /** Records durably that a batch is about to be sent. */
  async noteSending(sequence: number, ids: readonly number[]): Promise<void> {
    this.append({ type: 'sending', sequence, ids })
    await this.sync()
  }

  /** Records durably which changes of a batch have succeeded. The catalog forgets that with the next batch. */
  async noteOutcomes(ids: readonly number[], outcomes: readonly (number | string)[]): Promise<void> {
    const inodes = outcomes.filter((outcome) => typeof outcome === 'number')
    this.append({ type: 'answered', ids: ids.filter((_, at) => typeof outcomes[at] === 'number'), inodes })
    await this.sync()
  }

  /** Deletes all records. */
  trim(): void {
    this.#truncate(this.#headerBytes)
  }

  /** Unlocks the journal, and so leaves it to be replayed. */
  close(): Promise<void> {
    return this.#file.close()
  }

  remove(): Promise<void> {
    return rm(this.path, { force: true }).finally(() => this.close())
  }

  #write(frame: Buffer): void {
    try {
      for (let at = 0; at < frame.length;)
        at += writeSync(this.#file.fd, frame, at, frame.length - at, this.sizeBytes + at)
    } catch (thrown) {
      this.#truncate(this.sizeBytes)
      throw thrown
    }
    this.sizeBytes += frame.length
  }

  #truncate(sizeBytes: number): void {
    ftruncateSync(this.#file.fd, sizeBytes)
    this.sizeBytes = sizeBytes
  }
}
