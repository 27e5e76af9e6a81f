import { existsSync, realpathSync, type Stats } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { mainFileOf } from '../../../overlay/index.ts'
import type { JobId } from '../../protocol/index.ts'
import { isWithin } from '../disk/index.ts'
import type { EarlierResults } from '../folders/scan/index.ts'
import {
  directoryIdentityOf,
  identityOf,
  ignoringErrors,
  JournalFile,
  recordAt,
  type JournalRecord,
  type Upload,
} from './journal-file.ts'

/** For how many of the latest jobs an edit during the run is noticed. Each costs a comparison for every file sent. */
const RECENT_JOBS_COUNT = 100

/** A journal file, and its directory with a trailing slash. */
interface Source {
  readonly file: JournalFile
  readonly prefix: string
}

/** The record of a fetched file, and the directory that its name is relative to. */
export interface Fetch {
  readonly record: JournalRecord
  readonly directory: string
}

/**
 * Remembers which files in a directory came from which job, to tell an earlier result from the user's own work. It also
 * reads the records of jobs that ran in directories above and below. Names are relative to the directory.
 */
export class Journal implements EarlierResults {
  readonly directory: string
  readonly #stateDir: string | undefined
  readonly #own: JournalFile
  readonly #sources = new Map<string, readonly Source[]>()
  readonly #recentJobs: JournalRecord[] = []
  /** The absolute paths of the Git clones that were fetched without their repositories. */
  readonly #clones: string[] = []
  /** The newest `atMs` that has been read. */
  #latestMs = 0

  constructor(stateDir: string | undefined, directory: string) {
    this.#stateDir = stateDir
    this.directory = realPathOf(directory)
    this.#own = new JournalFile(stateDir, this.directory)
    this.#sourcesIn(this.directory)
  }

  /** Returns the latest record of a file, or of a directory if the name ends with a slash. */
  recordOf(name: string): JournalRecord | undefined {
    const path = join(this.directory, name)
    return this.#sourcesIn(dirname(path))
      .flatMap(({ file, prefix }) => file.records.get(path.slice(prefix.length)) ?? [])
      .sort((one, other) => one.atMs - other.atMs)
      .at(-1)
  }

  /** Lists the fetches of files into this directory and those above it, newest first. Old ones go when a journal is compacted. */
  fetchesOf(isWanted: (record: JournalRecord, directory: string) => boolean): Fetch[] {
    return this.#sourcesIn(this.directory)
      .flatMap(({ file, prefix }) => file.readAll().map((record) => ({ record, directory: resolve(prefix) })))
      .filter(({ record, directory }) => record.digest !== undefined && isWanted(record, directory))
      .reverse()
      .sort((one, other) => other.record.atMs - one.record.atMs)
  }

  /** Returns the record of a job whose results were all fetched into this directory. */
  jobRecordOf(job: JobId): JournalRecord | undefined {
    return this.#own.records.get(`/${job}`)
  }

  jobRecords(): JournalRecord[] {
    return [...this.#own.records.values()].filter(({ name, job }) => name === `/${job}`)
  }

  hasFetched(job: JobId): boolean {
    return this.jobRecordOf(job) !== undefined
  }

  /** Returns whether a file or link is still the result that was last fetched under its name. */
  isUntouched(name: string, stats: Stats): boolean {
    return this.recordOf(name)?.identity === identityOf(stats)
  }

  /** Whether any of the journals that have been read has a record from a running job. */
  get hasProvisionalRecords(): boolean {
    const files = new Set([...this.#sources.values()].flat().map(({ file }) => file))
    return [...files].some(({ records }) => [...records.values()].some(({ isProvisional }) => isProvisional))
  }

  provisionalRecords(): JournalRecord[] {
    return [...this.#own.records.values()].filter(({ isProvisional }) => isProvisional)
  }

  /** Returns the records of the files and links that were fetched into this directory, without old versions. */
  fileRecords(): JournalRecord[] {
    return [...this.#own.records.values()].filter(({ digest, isSetAside }) => digest !== undefined && !isSetAside)
  }

  /** Returns the latest record of every path that a job has written or deleted, among those that have been looked up. */
  pathRecords(): JournalRecord[] {
    const prefix = join(this.directory, '/')
    const names = new Set<string>()
    for (const { file, prefix: above } of new Set([...this.#sources.values()].flat()))
      for (const name of file.records.keys())
        if (!name.startsWith('/') && (above + name).startsWith(prefix)) names.add((above + name).slice(prefix.length))
    names.delete('')
    return [...names].map((name) => ({ ...this.recordOf(name)!, name })).filter(({ isSetAside }) => !isSetAside)
  }

  includes(name: string, stats: Stats): boolean {
    const path = join(this.directory, name)
    if (stats.isDirectory()) {
      const isParent = ({ file, prefix }: Source): boolean => file.parents.has(path.slice(prefix.length))
      const isKnown = this.#sourcesIn(dirname(path)).some(isParent) || this.recognises(name, stats)
      return isKnown && !this.#isIncomplete(path)
    }
    const record = this.recordOf(name) ?? this.recordOf(mainFileOf(name))
    return (record !== undefined && !record.isRemoved && !record.isLeftOut) || this.recognises(name, stats)
  }

  isSetAside(name: string): boolean {
    return name.includes('.roost-') && this.recordOf(name)?.isSetAside === true
  }

  /**
   * A file that was edited while a job ran can be older than what the job built from its previous version, and make
   * would never rebuild that. Returns a time just after the results of each such job.
   */
  laterTimesOf(name: string, stats: Stats): number[] {
    const times: number[] = []
    for (const { readAtMs = Infinity, lastWriteMs = 0 } of this.#recentJobs)
      if (readAtMs < stats.mtimeMs && stats.mtimeMs <= lastWriteMs) times.push(Math.ceil(lastWriteMs) + 1)
    return times.length > 0 && this.recognises(name, stats) ? [] : times
  }

  /** Notes the newest result of a job that is not yet fetched as a whole, for `laterTimesOf`. */
  recordPartialFetch(job: JobId, readAtMs: number, lastWriteMs: number): void {
    const name = `/${job}.part`
    const knownMs = (this.jobRecordOf(job) ?? this.#own.records.get(name))?.lastWriteMs ?? 0
    if (lastWriteMs > knownMs) this.add({ name, job, readAtMs, lastWriteMs })
  }

  /** Notes that a snapshot was taken from the files that have been looked up. */
  recordUpload(snapshot: string, taken: Omit<Upload, 'knownUntil' | 'identity'>): void {
    const upload = { ...taken, knownUntil: this.#latestMs, identity: directoryIdentityOf(this.directory) }
    this.add({ name: `/${snapshot}`, job: '', upload })
    this.save()
  }

  /** Notes when the directory was read for a job, whose successors know it only by its id. */
  recordReadTime(job: JobId, { readAtMs, outside }: Pick<Upload, 'readAtMs' | 'outside'>): void {
    if (this.readTimeOf(job) === readAtMs) return
    this.add({ name: `/${job}.read`, job, readAtMs, outside })
    this.save()
  }

  readTimeOf(job: JobId): number | undefined {
    return this.#own.records.get(`/${job}.read`)?.readAtMs
  }

  outsideInputsOf(job: JobId): readonly string[] {
    return this.#own.records.get(`/${job}.read`)?.outside ?? []
  }

  /** Returns the upload of a snapshot from this directory, under whatever name it had then. */
  uploadOf(snapshot: string): Upload | undefined {
    return this.#own.records.get(`/${snapshot}`)?.upload
  }

  add(record: Omit<JournalRecord, 'atMs'>): void {
    this.#own.add({ ...record, atMs: Math.max(Date.now(), this.#latestMs + 1) })
  }

  requireRoom(count: number): void {
    this.#own.requireRoom(count)
  }

  save(): void {
    this.#own.save()
  }

  /** Returns whether an entry is an untouched result, under whatever name it was fetched. */
  recognises(name: string, stats: Stats): boolean {
    const identity = identityOf(stats)
    const sources = this.#sourcesIn(dirname(join(this.directory, name)))
    return identity !== undefined && sources.some(({ file }) => file.identities.has(identity))
  }

  /**
   * Returns whether a directory came back without parts that its tool needs, so that a job must create it again: a Python
   * environment without the link to its interpreter, a clone without its repository, or a CMake build with such a clone.
   */
  #isIncomplete(path: string): boolean {
    if (this.#clones.includes(path) || existsSync(join(path, 'pyvenv.cfg'))) return true
    const hasClone = this.#clones.some((clone) => isWithin(clone, path) && existsSync(clone))
    return hasClone && existsSync(join(path, 'CMakeCache.txt'))
  }

  /** Returns the files that may have records of a directory's entries, from the top down. */
  #sourcesIn(directory: string): readonly Source[] {
    const known = this.#sources.get(directory)
    if (known) return known
    const above = directory === '/' ? [] : this.#sourcesIn(dirname(directory))
    const file = directory === this.directory ? this.#own : new JournalFile(this.#stateDir, directory)
    const records = [...file.records.values()]
    for (const { atMs } of records) this.#latestMs = Math.max(this.#latestMs, atMs)
    this.#recentJobs.push(...records.filter(({ lastWriteMs }) => lastWriteMs).slice(-RECENT_JOBS_COUNT))
    for (const { name, lacksRepository } of records) if (lacksRepository) this.#clones.push(resolve(directory, name))
    const isUsed = file === this.#own || records.length > 0
    const sources = isUsed ? [...above, { file, prefix: join(directory, '/') }] : above
    this.#sources.set(directory, sources)
    return sources
  }
}

/** Returns the upload of a snapshot from a path, whichever directory is there now. */
export function uploadOf(stateDir: string | undefined, directory: string, snapshot: string): Upload | undefined {
  return recordAt(stateDir, realPathOf(directory), `/${snapshot}`)?.upload
}

export function realPathOf(directory: string): string {
  return ignoringErrors(() => realpathSync(directory)) ?? resolve(directory)
}
