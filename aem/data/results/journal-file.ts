import { hash } from 'node:crypto'
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import { writeFileAtomicSync } from '../../../lib/common/disk/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import type { JobId, UnitId } from '../../protocol/index.ts'
import { parentOf } from '../folders/index.ts'
import type { Head } from '../folders/scan/index.ts'

/** How many names of journals are kept, two for each directory. The least recently used are removed first. */
const NAMES_COUNT_MAX = 400
/** How many records a journal keeps when it is compacted, newest first. */
const RECORDS_COUNT_MAX = 500_000
const UNSAVED_COUNT_MAX = 200
/** What each line starts and ends with. */
const [RECORD_START, RECORD_END] = ['{"name":', /"atMs":\d+\}$/]
/** About the most that a record takes. */
const RECORD_BYTES = 512

/**
 * A fetched file or link, or a directory if the name ends with a slash. A job whose results were all fetched has a
 * record named `/JOB`, one that was fetched in part `/JOB.part`, one with a successor `/JOB.read`, and an upload of the directory one named `/SNAPSHOT`.
 * Older records lack the optional fields, apart from `digest` and `after`.
 */
export interface JournalRecord {
  readonly name: string
  readonly job: JobId
  /** Orders the records. It is the time, unless that would come before a record that the writer had read. */
  readonly atMs: number
  readonly digest?: string
  /** The unit that wrote the file. */
  readonly unit?: UnitId | undefined
  /** Recognises the entry after a rename; see `identityOf`. */
  readonly identity?: string | undefined
  /** Set if the file holds nothing but the work of jobs. */
  readonly isGenerated?: boolean
  /** Set if the unit that wrote the file was still running, and so may have changed or removed it since. */
  readonly isProvisional?: boolean
  /** What the job got under this name: nothing, these contents, or those of a displaced file. Absent if that is lost. */
  readonly before?: 'absent' | 'same' | { readonly path: string } | undefined
  /** Set for a provisional or deleted file that the unit did not create. */
  readonly wasInput?: boolean
  /** Set for a link that was not fetched, because it leads out of the folder. */
  readonly isLeftOut?: boolean
  /** Set if the job deleted the file. */
  readonly isRemoved?: boolean
  /** Set for the job's version of a conflicting file, to that file's name. */
  readonly conflictsWith?: string
  /** Set for a file in its item's directory, to the name under which the element wrote it. */
  readonly writtenAs?: string
  /** Set for an old version that gave up its name. */
  readonly isSetAside?: boolean
  /** Set for a directory whose `.git` was not fetched. */
  readonly lacksRepository?: boolean
  /** The jobs that a job built on. */
  readonly after?: readonly JobId[]
  /** The snapshot that a job started from. */
  readonly snapshot?: string | undefined
  readonly upload?: Upload
  /** When the directory was read for a job. */
  readonly readAtMs?: number
  /** The inputs that a job got from elsewhere. */
  readonly outside?: readonly string[] | undefined
  /** The modification time of a job's newest result. */
  readonly lastWriteMs?: number
}

/** The state of a directory when a snapshot was taken of it. */
export interface Upload {
  /** The `atMs` of the newest record at that moment. */
  readonly knownUntil: number
  readonly readAtMs: number
  /** The directory's own; see `identityOf`. */
  readonly identity?: string | undefined
  /** The inputs that came from elsewhere, and so are in the snapshot but not in the directory. */
  readonly outside?: readonly string[] | undefined
  /** The files and directories that stayed behind because the job repeats the run that created them. */
  readonly undone?: readonly string[] | undefined
  /** What Git had checked out. */
  readonly head?: Head | undefined
}

/**
 * The records of one directory, in an append-only file outside it. The file is named after the directory's path, and has
 * a hard link named after its inode, by which a moved directory finds it. If it is lost or cannot be written, results
 * count as the user's own files, which are never replaced. Reading a damaged one throws `STORE_FAILED`.
 */
export class JournalFile {
  readonly records = new Map<string, JournalRecord>()
  /** The identities of all records, and the directories above them. */
  readonly identities = new Set<string>()
  readonly parents = new Set<string>()
  readonly #stateDir: string | undefined
  readonly #directory: string
  readonly #unsaved: JournalRecord[] = []
  #linesCount = 0
  #hasMoved = false

  /** `directory` must be a real path. */
  constructor(stateDir: string | undefined, directory: string) {
    this.#stateDir = stateDir
    this.#directory = directory
    const [file, link] = this.#paths()
    const [fileInode, linkInode] = [inodeOf(file), inodeOf(link)]
    if (fileInode === undefined && linkInode === undefined) return
    // A directory that was removed or emptied no longer has the jobs that were fetched into it.
    if (ignoringErrors(() => isEmpty(directory))) {
      for (const path of this.#paths()) ignoringErrors(() => fs.rmSync(path))
      return
    }
    this.#hasMoved = linkInode !== undefined && linkInode !== fileInode
    for (const record of this.readAll()) this.#apply(record)
  }

  /** Reads the saved records, oldest first, including those that later ones have replaced. */
  readAll(): JournalRecord[] {
    const [file, link] = this.#paths()
    if (!this.#hasMoved) return readRecords(file)
    return [...readRecords(file), ...readRecords(link)].sort((one, other) => one.atMs - other.atMs)
  }

  add(record: JournalRecord): void {
    this.#apply(record)
    this.#unsaved.push(record)
    if (this.#unsaved.length >= UNSAVED_COUNT_MAX) this.save()
  }

  /** Throws `DISK_FULL` if there is no room for this many records. Without them, a file from a running job would pass for an edit. */
  requireRoom(count: number): void {
    const disk = ignoringErrors(() => fs.statfsSync(this.#stateDir!))
    if (!disk?.blocks || (process.getuid?.() === 0 ? disk.bfree : disk.bavail) * disk.bsize > count * RECORD_BYTES)
      return
    throw new RoostError(
      'DISK_FULL',
      `nothing was fetched, because ${this.#stateDir} has no room to record the results`,
      {
        hint: 'free some space there, and repeat `roost get`',
      },
    )
  }

  save(): void {
    const [[file, link], records] = [this.#paths(), this.#unsaved.splice(0)]
    if (file === undefined || records.length === 0) return
    ignoringErrors(() => {
      if (!fs.existsSync(file)) makeRoom(dirname(file))
      const isBloated = this.#linesCount > 2 * Math.min(this.records.size, RECORDS_COUNT_MAX) + UNSAVED_COUNT_MAX
      if (isBloated || this.#hasMoved) this.#rewrite(file)
      else fs.appendFileSync(file, linesOf(records))
      if (link === undefined || inodeOf(link) === inodeOf(file)) return
      fs.rmSync(link, { force: true })
      fs.linkSync(file, link)
    })
  }

  #rewrite(file: string): void {
    const kept = [...this.records.values()].slice(-RECORDS_COUNT_MAX)
    writeFileAtomicSync(file, linesOf(kept), { sync: false })
    this.#linesCount = kept.length
    this.#hasMoved = false
  }

  #apply(record: JournalRecord): void {
    this.records.delete(record.name)
    this.records.set(record.name, record)
    if (record.identity !== undefined) this.identities.add(record.identity)
    for (let path = parentOf(record.name); path !== '' && !this.parents.has(path); path = parentOf(path))
      this.parents.add(path)
    this.#linesCount++
  }

  /** Returns the path of the file, and that of its link if the directory has an identity. */
  #paths(): string[] {
    const stateDir = this.#stateDir
    if (stateDir === undefined) return []
    const identity = directoryIdentityOf(this.#directory)
    return [this.#directory, identity ?? []].flat().map((key) => pathFor(stateDir, key))
  }
}

/** Returns a text that survives a rename, but neither a write to a file nor the reuse of an inode number. */
export function identityOf(stats: fs.Stats): string | undefined {
  if (!stats.isDirectory()) return `${stats.ino} ${stats.mtimeMs} ${stats.size}`
  return stats.birthtimeMs > 0 ? `${stats.ino} ${stats.birthtimeMs}` : undefined
}

/** Returns whether a file is shorter than it was recorded, although nothing has written to it since. */
export function hasLostData({ identity = '' }: JournalRecord, { ino, mtimeMs, size }: fs.Stats): boolean {
  const prefix = `${ino} ${mtimeMs} `
  return identity.startsWith(prefix) && size < Number(identity.slice(prefix.length))
}

/** Returns the identity of the directory at a path, if it exists and its file system stores creation times. */
export function directoryIdentityOf(path: string): string | undefined {
  return ignoringErrors(() => identityOf(fs.statSync(path)))
}

/** Returns the latest record with a name, from whichever directory has been at a real path. It parses no others. */
export function recordAt(stateDir: string | undefined, directory: string, name: string): JournalRecord | undefined {
  const start = JSON.stringify({ name }).slice(0, -1)
  const line = readLines(stateDir && pathFor(stateDir, directory)).findLast((one) => one.startsWith(start))
  return line === undefined ? undefined : parseRecord(line)
}

/** Returns whether the directory at a real path has been sent as a job's folder. */
export function wasSentFrom(stateDir: string | undefined, directory: string): boolean {
  return readLines(stateDir && pathFor(stateDir, directory)).some((line) => line.includes(',"upload":{'))
}

function pathFor(stateDir: string, key: string): string {
  return join(stateDir, 'results', hash('sha256', key))
}

function inodeOf(path: string | undefined): number | undefined {
  return path === undefined ? undefined : ignoringErrors(() => fs.statSync(path, { throwIfNoEntry: false })?.ino)
}

function readRecords(file: string | undefined): JournalRecord[] {
  return readLines(file).flatMap((line) => {
    const record = parseRecord(line)
    if (!record && !isTorn(line)) throw unusable(file!, 'is damaged')
    return record ?? []
  })
}

/** Recognises what a crash leaves of an append: its start, and perhaps zeros in place of the rest. */
function isTorn(line: string): boolean {
  const start = line.replaceAll('\0', '')
  return RECORD_START.startsWith(start) || (start.startsWith(RECORD_START) && !RECORD_END.test(start))
}

function unusable(file: string, problem: string, cause?: unknown): RoostError {
  return new RoostError('STORE_FAILED', `the record of the results in this folder, ${file}, ${problem}`, {
    cause,
    hint: `empty it with \`: >${file}\` and try again; earlier results then count as your own files`,
  })
}

function readLines(file: string | undefined): string[] {
  try {
    return inodeOf(file) === undefined ? [] : fs.readFileSync(file!, 'utf8').split('\n')
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException
    if (code === 'ENOENT') return []
    throw unusable(file!, `cannot be read (${code})`, cause)
  }
}

function parseRecord(line: string): JournalRecord | undefined {
  const record = ignoringErrors(() => JSON.parse(line) as JournalRecord | null)
  return typeof record?.name === 'string' && typeof record.job === 'string' ? record : undefined
}

/** Each record starts with a newline, so that a torn write cannot damage the next one. */
function linesOf(records: readonly JournalRecord[]): string {
  return records.map((record) => `\n${JSON.stringify(record)}`).join('')
}

export function isEmpty(directory: string): boolean {
  if (!fs.existsSync(directory)) return true
  using listing = fs.opendirSync(directory)
  return listing.readSync() === null
}

function makeRoom(directory: string): void {
  fs.mkdirSync(directory, { recursive: true, mode: 0o700 })
  const journals = fs
    .readdirSync(directory)
    .map((name) => ({ name, usedMs: fs.statSync(join(directory, name)).mtimeMs }))
    .toSorted((one, other) => other.usedMs - one.usedMs)
  for (const { name } of journals.slice(NAMES_COUNT_MAX - 2)) fs.rmSync(join(directory, name))
}

export function ignoringErrors<Result>(action: () => Result): Result | undefined {
  try {
    return action()
  } catch {
    return undefined
  }
}
