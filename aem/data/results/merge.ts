import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { parseUnitId, submittedIdOf, type JobId, type UnitId } from '../../protocol/index.ts'
import { DATABASE_SUFFIXES, isWithin } from '../disk/index.ts'
import { parentOf } from '../folders/index.ts'
import { isCredential } from '../folders/scan/index.ts'
import { findDatabases, type DatabasePart } from './databases.ts'
import {
  Destination,
  isTornCopy,
  isUnchangedInput,
  linkDigest,
  type Decision,
  type DestinationOptions,
  type LocalFile,
} from './destination.ts'
import type { DisplacedFiles } from './displaced-files.ts'
import type { ResultEntry } from './entries.ts'
import { hasLostData, identityOf, type JournalRecord } from './journal-file.ts'
import type { Journal } from './journal.ts'
import { cachesIn, elementOf, type ListedEntry, type ResultUnit } from './listing.ts'

export interface FetchedJob {
  readonly id: JobId
  readonly submittedAtMs: number
  readonly units: readonly ResultUnit[]
  /** Whether the job may replace its inputs and earlier results, or only files that came from itself. */
  readonly updates: boolean
  /** The jobs whose results it started from. */
  readonly after: readonly JobId[]
}

interface MergeOptions extends Omit<DestinationOptions, 'policy'> {
  /** The journal's directory, as the user would write it. */
  readonly to: string
  readonly displacedFiles: Pick<DisplacedFiles, 'keep'>
  /** The later jobs that repeat some of the job's elements. */
  readonly partialReruns?: readonly JobId[]
  /** The elements that those have started. */
  readonly repeatedElements?: ReadonlySet<number | undefined> | undefined
  /** The earlier runs that supply the elements which the job does not repeat. */
  readonly completedRuns?: readonly JobId[]
  /** Makes a result of a job that ran in parallel a conflict. `pipeline` has the jobs that were submitted together. */
  readonly parallel?: { readonly pipeline: readonly JobId[] } | undefined
  readonly isIgnored: (name: string) => boolean
  /** Returns the suffix for the old version of a file that a job wrote. */
  readonly suffixOf: (job: JobId) => string
}

/** An old version of `name`, which is now called `keptAs`. */
export interface KeptFile {
  readonly name: string
  readonly keptAs: string
  readonly isEdited: boolean
}

/**
 * Merges one job's results into a directory. The job may replace what it has seen, and delete that if only jobs wrote it.
 * An earlier result that it has not seen gives up its name and is kept, unless its job ran in parallel. Any other
 * local file stays as it is. The versions that are replaced or deleted go to `DisplacedFiles`.
 */
export class Merge {
  readonly destination: Destination
  readonly kept: KeptFile[] = []
  readonly removed = new Set<string>()
  /** The files that a job which ran in parallel wrote too, each with that job. */
  readonly contested = new Map<string, JobId>()
  /** The files whose previous versions are in `DisplacedFiles`, apart from results that were merely updated. */
  readonly displaced: string[] = []
  readonly #journal: Journal
  readonly #job: FetchedJob
  readonly #options: MergeOptions
  readonly #writers: ReadonlyMap<ResultEntry, ResultUnit>
  readonly #units: ReadonlySet<UnitId>
  readonly #elements: ReadonlySet<number | undefined>
  /** The attempt that is being fetched, for the job or each of its elements. */
  readonly #attempts = new Map<JobId, number>()
  /** The time of the newest file that each unit lists. */
  readonly #newestMs = new Map<UnitId | undefined, number>()
  /** Whether every unit has exited and could list and offer all its files. Otherwise nothing is deleted. */
  readonly #isWhole: boolean
  readonly #hasUnfetchedFiles: boolean
  /** The digests of the results that are here. */
  readonly #arrived = new Set<string>()
  /** The names for the job's files of a database that has also changed here. */
  readonly #diverted = new Map<string, string>()
  /** The local journals and logs that the job has applied to each database. They go when that is replaced. */
  readonly #appliedLogs = new Map<string, readonly LocalFile[]>()
  #lastWriteMs = 0

  constructor(journal: Journal, job: FetchedJob, entries: readonly ListedEntry[], options: MergeOptions) {
    this.#journal = journal
    this.#job = job
    this.#options = options
    this.#writers = new Map(entries.map(({ entry, unit }) => [entry, unit]))
    this.#units = new Set(job.units.map(({ unitId }) => unitId))
    this.#elements = new Set(job.units.map(({ unitId }) => elementOf(unitId)))
    for (const { jobId, attempt } of job.units.flatMap(({ unitId }) => parseUnitId(unitId) ?? []))
      this.#attempts.set(jobId, attempt)
    for (const { entry, unit } of entries)
      if (entry.type === 'file')
        this.#newestMs.set(unit.unitId, Math.max(entry.mtimeMs, this.#newestMs.get(unit.unitId) ?? 0))
    this.#isWhole = job.units.every(({ hasExited }) => hasExited) && !entries.some(({ entry }) => isGap(entry))
    this.#hasUnfetchedFiles = cachesIn(entries).length > 0 || entries.some(({ entry }) => entry.type === 'skipped')
    this.destination = new Destination(options.to, {
      ...options,
      policy: {
        decide: (local, entry) => (options.force ? 'replace' : this.#decide(local, entry)),
        record: (name, digest, entry, previous) => this.#record(name, digest, entry, previous),
        divert: (name) => this.#diverted.get(name),
        setAside: (local) => this.#setAside(local),
        displace: (local, entry) => this.#replace(local, entry),
      },
    })
  }

  /** Makes each database merge as a whole, because one side's log would corrupt the other side's main file. */
  async planDatabases(): Promise<void> {
    const { suffix: jobSuffix, force } = this.#options
    if (!this.#job.updates || jobSuffix === undefined) return
    for await (const { name, parts } of findDatabases(this.destination, [...this.#writers.keys()])) {
      if (parts.every(({ local, entry }) => entry?.type !== 'file' || entry.sha256 === local?.digest)) continue
      if (!force && parts.some((part) => this.#hasChangedHere(part))) {
        for (const { suffix } of parts) this.#diverted.set(name + suffix, name + jobSuffix + suffix)
        continue
      }
      const applied = parts.filter(({ suffix, entry }) => suffix && (entry ? entry.type === 'deleted' : force))
      this.#appliedLogs.set(
        name,
        applied.flatMap(({ local }) => local ?? []),
      )
    }
  }

  /** Finds the results whose names an element in another run of the array has taken, with other contents. */
  async findVariants(): Promise<Set<ResultEntry>> {
    const variants = new Set<ResultEntry>()
    const { partialReruns = [], completedRuns = [] } = this.#options
    if (partialReruns.length + completedRuns.length === 0) return variants
    const digests = new Map<string, string | undefined>()
    for (const entry of this.#writers.keys()) {
      if (entry.type !== 'file' && entry.type !== 'link') continue
      const { name } = entry
      const known = this.#journal.recordOf(name)
      if (!known || known.digest === (entry.type === 'file' ? entry.sha256 : linkDigest(entry.target))) continue
      const isFromOtherRerun = partialReruns.includes(submittedIdOf(known.job)) && !this.#isFromRerun(known, entry)
      if (!isFromOtherRerun && !this.#isFromOtherElement(known)) continue
      if (!digests.has(name))
        digests.set(name, this.destination.statsOf(name) && (await this.destination.inspect(name))?.digest)
      if (digests.get(name) === known.digest) variants.add(entry)
    }
    return variants
  }

  /** Frees the names of earlier results that a job which has ended turned from files into directories, or the reverse. */
  async clearWay(): Promise<void> {
    const entries = [...this.#writers.keys()]
    const deleted = entries.filter(({ type }) => type === 'deleted')
    for (const entry of entries) {
      const { type, name } = entry
      if (type === 'directory' && this.#journal.recordOf(name)?.isGenerated) {
        const local = this.destination.statsOf(name) && (await this.destination.inspect(name))
        if (local && ['replace', 'set-aside'].includes(this.#decide(local, entry))) this.#setAside(local)
      } else if ((type === 'file' || type === 'link') && this.#journal.recordOf(`${name}/`)) {
        if (!this.destination.statsOf(name)?.isDirectory()) continue
        await this.#deleteAll([entry, ...deleted.filter((other) => isWithin(other.name, name))])
      }
    }
  }

  /** Records the directories that the job created, so that the next job gets even the empty ones. */
  recordDirectories(): void {
    const entries = [...this.#writers.keys()]
    const clones = new Set(entries.filter(({ name }) => name.endsWith('/.git')).map(({ name }) => parentOf(name)))
    for (const [{ type, name }, { unitId: unit, hasExited }] of this.#writers) {
      const stats = type === 'directory' ? this.destination.statsOf(name) : undefined
      if (!stats?.isDirectory()) continue
      const flags = { ...(clones.has(name) && { lacksRepository: true }), ...(!hasExited && { isProvisional: true }) }
      this.#journal.add({ name: `${name}/`, job: this.#job.id, unit, identity: identityOf(stats), ...flags })
    }
  }

  /** Removes the results that the job deleted. Call it only once the job has ended and all of its results are here. */
  async applyDeletions(): Promise<void> {
    const entries = [...this.#writers.keys()]
    const written = new Set(entries.filter(({ type }) => type !== 'deleted').map(({ name }) => name))
    const caches = entries.filter(({ type }) => type === 'cache')
    // A file that was created and removed within one run is in no list, but may have been fetched in between.
    const vanished = this.#journal
      .provisionalRecords()
      .filter((known) => this.#isOwn(known) || this.#isFromEarlierAttempt(known))
      .map(({ name }): ResultEntry => ({ type: 'deleted', name: name.replace(/\/$/, '') }))
      .filter(({ name }) => !caches.some((cache) => isWithin(name, cache.name)))
    await this.#deleteAll([...entries, ...vanished].filter(({ name }) => !written.has(name)))
  }

  markFetched(): void {
    const { id, after, submittedAtMs } = this.#job
    const lastWriteMs = this.#journal.jobRecordOf(id)?.lastWriteMs ?? this.#lastWriteMs
    this.#journal.add({
      name: `/${id}`,
      job: id,
      after,
      readAtMs: this.#journal.readTimeOf(submittedAtMs),
      lastWriteMs,
    })
  }

  /** Records how new the results are that have arrived without the rest, so that edits during the job are noticed. */
  markPartlyFetched(): void {
    const { id, submittedAtMs } = this.#job
    this.#journal.recordPartialFetch(id, this.#journal.readTimeOf(submittedAtMs), this.#lastWriteMs)
  }

  #hasChangedHere({ suffix, local, entry }: DatabasePart): boolean {
    // Reading alone changes the shared memory, and creates an empty log.
    if (!local || suffix === '-shm' || local.stats.size === 0) return false
    if (entry?.type === 'file' && entry.sha256 === local.digest) return false
    if (entry) return this.#decide(local, entry) === 'conflict'
    if (suffix === '') return local.stats.mtimeMs > this.#journal.readTimeOf(this.#job.submittedAtMs)
    return this.#journal.recordOf(local.name)?.digest !== local.digest
  }

  #takeAppliedLogs(database: string): LocalFile[] {
    const logs = this.#appliedLogs.get(database) ?? []
    this.#appliedLogs.delete(database)
    return logs.filter((log) => this.destination.isCurrent(log))
  }

  #decide(local: LocalFile, entry: ResultEntry): Decision {
    const { updates, after, submittedAtMs } = this.#job
    const known = this.#journal.recordOf(local.name)
    if (updates && this.#wasSent(local, entry)) {
      // The user did not ask to send this file, and Git has no copy of the edit.
      const isEditedResult = known && known.digest !== local.digest && this.#options.isIgnored(local.name)
      return isEditedResult ? 'set-aside' : 'replace'
    }
    if (known?.digest !== local.digest) return this.#isTorn(local, entry) ? 'replace' : 'conflict'
    if (this.#isFromSuccessor(known) || this.#isFromRerun(known, entry)) return 'keep'
    if (this.#isOwn(known)) return 'replace'
    if (!updates || known.isSetAside) return 'conflict'
    if (after.some((earlier) => isPartOf(known.job, earlier))) return 'replace'
    if (this.#isFromEarlierAttempt(known)) return 'set-aside'
    if (this.#isFromParallelJob(known, local)) {
      if (entry.type === 'file' && entry.sha256 !== local.digest) this.contested.set(local.name, known.job)
      return 'conflict'
    }
    // The user's credential stayed behind, and programs here may depend on it.
    const isUsersFile = !known.isGenerated && local.stats.isFile()
    if (isUsersFile && isCredential(join(this.destination.root, local.name))) return 'conflict'
    return (known.submittedAtMs ?? known.atMs) < submittedAtMs ? 'set-aside' : 'conflict'
  }

  /** A result from a clock that is ahead has another time here, which only its record has. */
  #isTorn(local: LocalFile, entry: ResultEntry): boolean {
    const known = this.#journal.recordOf(local.name)
    if (known?.digest === local.digest) return false
    return isTornCopy(local, entry) || (known !== undefined && this.#isOwn(known) && hasLostData(known, local.stats))
  }

  /** A job could not have seen a result that was written after its submission, or by another step of its pipeline. */
  #isFromParallelJob({ job, submittedAtMs = 0 }: JournalRecord, { stats }: LocalFile): boolean {
    const { parallel } = this.#options
    if (!parallel || submittedAtMs > this.#job.submittedAtMs) return false
    return parallel.pipeline.includes(job) || stats.mtimeMs > this.#job.submittedAtMs
  }

  /** A partial rerun replaces the results of the elements that it repeats. */
  #isFromRerun({ job, unit, isSetAside }: JournalRecord, entry: ResultEntry): boolean {
    if (isSetAside || !this.#options.partialReruns?.includes(submittedIdOf(job))) return false
    const element = elementOf(this.#writers.get(entry)?.unitId)
    return element === elementOf(unit) || (this.#options.repeatedElements?.has(element) ?? false)
  }

  /** A partial rerun is sent the results of the other elements, which it would not have seen in the first run. */
  #isFromOtherElement({ job, unit }: JournalRecord): boolean {
    if (!this.#options.completedRuns?.includes(submittedIdOf(job))) return false
    return !this.#elements.has(elementOf(unit))
  }

  #record(name: string, digest: string, entry: ResultEntry, previous: LocalFile | undefined): void {
    for (const log of this.#takeAppliedLogs(name)) this.#remove(log)
    this.#arrived.add(digest)
    const known = this.#journal.recordOf(name)
    const { id: job, submittedAtMs } = this.#job
    const isFromLaterJob = known && (this.#isFromSuccessor(known) || (known.submittedAtMs ?? 0) > submittedAtMs)
    if (known?.digest === digest && (isFromLaterJob || known.isSetAside)) return
    const writer = this.#writers.get(entry)
    const stats = lstatSync(join(this.destination.root, name))
    if (stats.isFile()) this.#lastWriteMs = Math.max(this.#lastWriteMs, stats.mtimeMs)
    const isNew = !previous || (previous.digest !== digest && this.#isTorn(previous, entry))
    const isGenerated = isNew ? !entry.base : known?.isGenerated && known.digest === previous.digest
    const isProvisional = !writer?.hasExited && !entry.base && name === entry.name
    const flags = { ...(isGenerated && { isGenerated }), ...(isProvisional && { isProvisional }) }
    this.#journal.add({ name, digest, job, submittedAtMs, unit: writer?.unitId, identity: identityOf(stats), ...flags })
  }

  /** Keeps the version that a result is about to replace. An ordinary update of a result is worth no note. */
  #replace(local: LocalFile, entry: ResultEntry): void {
    const { name, digest, stats } = local
    const known = this.#journal.recordOf(name)
    const isResult = known?.isGenerated && known.digest === digest
    const isUpdate = isResult && !this.#hasUnfetchedFiles && (entry.type === 'file' || stats.isSymbolicLink())
    if (isUpdate) this.#options.displacedFiles.keep(join(this.destination.root, name), name, { isMinor: true })
    else if (!this.#keepOutside(local) && !this.#options.force) this.#setAside(local)
  }

  #remove(local: LocalFile): void {
    // A file that the job only renamed is here under its new name.
    if (!this.#arrived.has(local.digest) && !this.#keepOutside(local)) return this.#setAside(local)
    this.destination.unlink(local.name)
    this.removed.add(local.name)
  }

  #keepOutside({ name }: LocalFile): boolean {
    const isKept = this.#options.displacedFiles.keep(join(this.destination.root, name), name)
    if (isKept) this.displaced.push(name)
    return isKept
  }

  #setAside({ name, digest, stats }: LocalFile): void {
    const { job = this.#job.id, digest: fetched } = this.#journal.recordOf(name) ?? {}
    const isEdited = digest !== fetched
    const keptAs = this.destination.freeName(name, isEdited ? '.roost-edited' : this.#options.suffixOf(job))
    const move = (suffix: string, fields: Partial<JournalRecord>): void => {
      this.destination.rename(name + suffix, keptAs + suffix)
      this.#journal.add({ name: keptAs + suffix, job, isSetAside: true, ...fields })
      this.kept.push({ name: name + suffix, keptAs: keptAs + suffix, isEdited })
    }
    move('', isEdited ? {} : { digest, identity: identityOf(stats) })
    for (const log of this.#takeAppliedLogs(name)) move(log.name.slice(name.length), {})
    for (const suffix of isEdited ? [] : DATABASE_SUFFIXES) {
      const part = this.#journal.recordOf(name + suffix)
      const isOld = part && !this.#isOwn(part) && this.destination.statsOf(name + suffix)
      if (isOld && !this.destination.statsOf(keptAs + suffix)) move(suffix, {})
    }
  }

  /** Deletes contents before their directories. */
  async #deleteAll(entries: readonly ResultEntry[]): Promise<void> {
    if (!this.#isWhole) return
    for (const entry of entries.toSorted((one, other) => other.name.length - one.name.length)) await this.#delete(entry)
  }

  async #delete(entry: ResultEntry): Promise<void> {
    const { name } = entry
    const stats = this.destination.statsOf(name)
    if (!stats || this.#diverted.has(name)) return
    if (stats.isDirectory()) {
      if (this.#journal.recordOf(`${name}/`)) this.destination.removeIfEmpty(name)
      return
    }
    const known = this.#journal.recordOf(name)
    if (known && this.#isFromOtherElement(known)) return
    const local = known?.isGenerated ? await this.destination.inspect(name) : undefined
    if (!local || known?.digest !== local.digest || !this.destination.isCurrent(local)) return
    // A sandbox can also lose files, so absence counts only if something at least as new has survived there.
    const isOutlived = Math.floor(local.stats.mtimeMs) <= (this.#newestMs.get(known.unit) ?? -Infinity)
    const isDeleted = (this.#isOwn(known) && isOutlived) || this.#wasSent(local, entry)
    if (isDeleted) this.#remove(local)
    else if (this.#isOwn(known) || this.#isFromEarlierAttempt(known)) this.#setAside(local)
  }

  #wasSent(local: LocalFile, entry: ResultEntry): boolean {
    const times = [local.stats.mtimeMs, ...this.#journal.laterTimesOf(local.name, local.stats)]
    return times.some((mtimeMs) => isUnchangedInput(local, entry, mtimeMs))
  }

  #isOwn({ job, unit, isSetAside }: JournalRecord): boolean {
    return !isSetAside && (unit === undefined ? job === this.#job.id : this.#units.has(unit))
  }

  /** A later attempt may have started over, so it has not necessarily seen such a file. */
  #isFromEarlierAttempt({ unit = '' }: JournalRecord): boolean {
    const writer = parseUnitId(unit)
    return writer !== undefined && writer.attempt < (this.#attempts.get(writer.jobId) ?? 0)
  }

  #isFromSuccessor({ job }: JournalRecord): boolean {
    return this.#journal.jobRecordOf(job)?.after?.some((earlier) => isPartOf(this.#job.id, earlier)) ?? false
  }
}

function isGap(entry: ResultEntry): boolean {
  return entry.type === 'skipped' ? entry.isError : entry.type === 'file' && entry.isOmitted === true
}

/** Returns whether two ids name the same job, or an array and one of its elements. */
function isPartOf(one: JobId, other: JobId): boolean {
  return one === other || one.startsWith(`${other}_`) || other.startsWith(`${one}_`)
}
