import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { mainFileOf } from '../../../overlay/index.ts'
import { jobNumberOf, parseUnitId, submittedIdOf, type JobId, type UnitId } from '../../protocol/index.ts'
import { allWrittenPaths, isWithin } from '../disk/index.ts'
import { parentOf } from '../folders/index.ts'
import { repositoryOf, type Repository } from '../folders/scan/index.ts'
import {
  cachesIn,
  elementOf,
  hasLostData,
  identityOf,
  isTornCopy,
  staysInside,
  type Destination,
  type DisplacedFiles,
  type Journal,
  type JournalRecord,
  type ListedEntry,
  type LocalFile,
  type ResultEntry,
  type ResultUnit,
  type Upload,
} from '../results/index.ts'
import { partsOfDatabase, type Group } from './groups.ts'
import type { Result, Tree } from './merge.ts'
import type { Origin } from './rules.ts'

export interface FetchedJob {
  readonly id: JobId
  readonly units: readonly ResultUnit[]
  /** Whether the job may replace its inputs and earlier results, or only files that came from itself. */
  readonly updates: boolean
  /** The jobs whose results it started from. */
  readonly after: readonly JobId[]
  /** What was known when its folder was sent. A job without a folder counts as sent after everything that is here. */
  readonly upload: Pick<Upload, 'knownUntil' | 'readAtMs' | 'undone'>
  readonly snapshot?: string | undefined
  /** Returns whether its results of that name are in a directory for each item. */
  readonly isByItem?: ((name: string) => boolean) | undefined
  /** Returns whether a file that the job started with was in this directory at that time. */
  readonly wasSentFromHere?: ((name: string) => boolean) | undefined
  /** Returns whether it is a rerun of a job. A rerun of a stored folder has no upload of its own. */
  readonly repeats?: (job: JobId) => boolean
  /** The later jobs that repeat some of its elements. */
  readonly partialReruns?: readonly JobId[]
  /** The elements that those have started. */
  readonly repeatedElements?: ReadonlySet<number | undefined> | undefined
  /** The earlier runs that supply the elements which it does not repeat. */
  readonly completedRuns?: readonly JobId[]
}

interface UserFolderOptions {
  readonly displacedFiles: Pick<DisplacedFiles, 'keep' | 'directory'>
  /** Returns the suffix for a job's version of a file. */
  readonly suffixOf: (job: JobId) => string
}

/** An old version of `name`, which is now called `keptAs`. */
export interface KeptFile {
  readonly name: string
  readonly keptAs: string
  readonly isEdited: boolean
}

/**
 * A directory of the user's, as it receives one job's results. Its journal says which contents came from which job. The
 * versions that are replaced or deleted go to `DisplacedFiles`.
 */
export class UserFolder implements Tree {
  readonly kept: KeptFile[] = []
  /** The files whose previous versions are in `DisplacedFiles`, apart from results that were merely updated. */
  readonly displaced: string[] = []
  /** Those results. */
  readonly updated: string[] = []
  /** The results of earlier runs that a successful rerun started without. */
  readonly outdated = new Set<string>()
  /** The results that were fetched under their own names, and now belong in their items' directories. */
  readonly moved = new Set<string>()
  readonly #journal: Journal
  readonly #job: FetchedJob
  readonly #entries: readonly ListedEntry[]
  readonly #options: UserFolderOptions
  readonly #units: ReadonlySet<UnitId>
  readonly #elements: ReadonlySet<number | undefined>
  /** The attempt that is being fetched, for the job or each of its elements. */
  readonly #attempts = new Map<JobId, number>()
  /** The fetched jobs that built on this one. */
  readonly #successors: ReadonlySet<JobId>
  readonly #hasUnfetchedFiles: boolean
  /** The digests of the results that are here. */
  readonly #arrived = new Set<string>()
  /** The results that have their own names. */
  readonly #settled = new Set<string>()
  #byName: ReadonlyMap<string, ResultEntry> | undefined
  #repository: Repository | undefined
  #lastWriteMs = 0
  /** The files in this folder that are open for writing. */
  #open: readonly string[] | undefined

  constructor(journal: Journal, job: FetchedJob, entries: readonly ListedEntry[], options: UserFolderOptions) {
    this.#journal = journal
    this.#job = job
    this.#entries = entries
    this.#options = options
    this.#units = new Set(job.units.map(({ unitId }) => unitId))
    this.#elements = new Set(job.units.map(({ unitId }) => elementOf(unitId)))
    for (const { jobId, attempt } of job.units.flatMap(({ unitId }) => parseUnitId(unitId) ?? []))
      this.#attempts.set(jobId, attempt)
    const successors = journal
      .jobRecords()
      .filter(({ after = [] }) => after.some((earlier) => isPartOf(job.id, earlier)))
    this.#successors = new Set(successors.map((record) => record.job))
    this.#hasUnfetchedFiles = cachesIn(entries).length > 0 || entries.some(({ entry }) => entry.type === 'skipped')
  }

  isPast(name: string): boolean {
    const known = this.#successors.size > 0 ? this.#journal.recordOf(name) : undefined
    return known?.isRemoved === true && this.#isFromSuccessor(known)
  }

  originOf(name: string, local: LocalFile | undefined, { entry, unit }: Result): Origin {
    const known = this.#journal.recordOf(name)
    if (!local) return this.#whoDeleted(name, known)
    if (known?.digest !== local.digest) return this.#isTorn(local) ? 'superseded' : 'user'
    if (known.isSetAside) return 'user'
    if (this.#isFromSuccessor(known) || this.#isFromRerun(known, unit)) return 'newer'
    if (this.#isOwn(known)) return 'superseded'
    if (this.#isFromOtherElement(known)) return 'sibling'
    const { updates, upload, repeats } = this.#job
    if (!updates) return 'user'
    if (this.#isFromPredecessor(known) || repeats?.(known.job)) return 'superseded'
    if (this.#isFromEarlierAttempt(known)) return 'unseen'
    if (known.atMs > upload.knownUntil) return 'parallel'
    // An element cannot rewrite its item's directory itself, as it would an earlier result.
    if (entry.writtenAs !== undefined && known.writtenAs !== undefined) return 'superseded'
    // A file that a job has only updated is still the user's, such as a credential that stayed behind this time.
    return known.isGenerated ? 'unseen' : 'user'
  }

  looksAsSent({ stats }: LocalFile): boolean {
    return stats.mtimeMs <= this.#job.upload.readAtMs
  }

  isInUse({ kind, root }: Group): boolean {
    const prefix = join(this.#journal.directory, '/')
    this.#open ??= allWrittenPaths().flatMap((path) => (path.startsWith(prefix) ? path.slice(prefix.length) : []))
    return this.#open.some((name) => (kind === 'database' ? mainFileOf(name) === root : isWithin(name, root)))
  }

  async hasCopy({ name, digest }: LocalFile): Promise<boolean> {
    const known = this.#journal.recordOf(name)
    if (this.#arrived.has(digest) || (known?.isGenerated && known.digest === digest)) return true
    this.#repository ??= repositoryOf(this.#journal.directory)
    return this.#repository.hasContentsOf(join(this.#journal.directory, name))
  }

  record(name: string, digest: string, { entry, unit }: Result, previous: LocalFile | undefined): void {
    this.#arrived.add(digest)
    if (name === entry.name) this.#settled.add(name)
    const known = this.#journal.recordOf(name)
    if (known?.digest === digest && (known.isSetAside || this.#isFromSuccessor(known))) return
    const stats = lstatSync(join(this.#journal.directory, name))
    if (stats.isFile()) this.#lastWriteMs = Math.max(this.#lastWriteMs, stats.mtimeMs)
    const isNew = !previous || (previous.digest !== digest && this.#isTorn(previous))
    const isGenerated = isNew
      ? !entry.base || name !== entry.name
      : known?.isGenerated && known.digest === previous.digest
    const isConflict = name !== entry.name && name.includes(this.#options.suffixOf(this.#job.id))
    this.#journal.add({
      name,
      digest,
      job: this.#job.id,
      unit: unit.unitId,
      identity: identityOf(stats),
      before: !previous || (isGenerated && !entry.base) ? 'absent' : this.#versionSent(previous, digest, known),
      ...(isGenerated && { isGenerated }),
      ...(!unit.hasExited && { isProvisional: true, ...(entry.base && { wasInput: true }) }),
      ...(isConflict && { conflictsWith: entry.name }),
      ...(entry.writtenAs !== undefined && { writtenAs: entry.writtenAs }),
    })
  }

  release({ name, digest, stats }: LocalFile, result: ResultEntry | undefined): boolean {
    // A file that the job only renamed is here under its new name.
    if (!result && this.#arrived.has(digest)) return true
    const known = this.#journal.recordOf(name)
    const isResult = known?.isGenerated === true && known.digest === digest
    const isUpdate = result !== undefined && (result.type === 'file' || stats.isSymbolicLink())
    // An ordinary update of a result is worth no note.
    const isMinor = isResult && isUpdate && !this.#hasUnfetchedFiles
    const isKept = this.#options.displacedFiles.keep(join(this.#journal.directory, name), name, { isMinor })
    if (isKept) (isMinor ? this.updated : this.displaced).push(name)
    return isKept || isMinor
  }

  setAside({ name, digest, stats }: LocalFile, parts: readonly LocalFile[], destination: Destination): void {
    const { job = this.#job.id, digest: fetched } = this.#journal.recordOf(name) ?? {}
    const isEdited = digest !== fetched
    const keptAs = destination.freeName(name, isEdited ? '.roost-edited' : this.#options.suffixOf(job))
    const move = (suffix: string, fields: Partial<JournalRecord>): void => {
      destination.rename(name + suffix, keptAs + suffix)
      this.#journal.add({ name: keptAs + suffix, job, isSetAside: true, ...fields })
      this.kept.push({ name: name + suffix, keptAs: keptAs + suffix, isEdited })
    }
    move('', isEdited ? {} : { digest, identity: identityOf(stats) })
    for (const part of parts) move(part.name.slice(name.length), {})
  }

  /** Removes the copies that earlier conflicts left, now that the results have their own names. An edited one stays, with its group. */
  async removeCopies(destination: Destination): Promise<void> {
    const copies = this.#journal.fileRecords().filter((known) => known.conflictsWith && this.#isOwn(known))
    for (const [main, parts] of Map.groupBy(copies, ({ name }) => mainFileOf(name))) {
      if (!parts.some(({ conflictsWith }) => this.#settled.has(conflictsWith!))) continue
      const found = partsOfDatabase(main).filter((name) => destination.statsOf(name))
      const locals = await Promise.all(found.map((name) => destination.inspect(name)))
      const isUntouched = (local: LocalFile | undefined): boolean =>
        parts.some(({ name, digest }) => name === local?.name && digest === local.digest)
      if (found.length === 0 || !locals.every(isUntouched)) continue
      for (const name of found) destination.unlink(name)
      for (let above = parentOf(main); above.includes(this.#options.suffixOf(this.#job.id)); above = parentOf(above))
        destination.removeIfEmpty(above)
    }
  }

  /** Returns the job that wrote a file, if it is a result. */
  writerOf(name: string): JobId | undefined {
    return this.#journal.recordOf(name)?.job
  }

  /** Records the directories that the job created, so that the next job gets even the empty ones. */
  recordDirectories(destination: Destination): void {
    const names = this.#entries.map(({ entry }) => entry.name)
    const clones = new Set(names.filter((name) => name.endsWith('/.git')).map(parentOf))
    for (const { entry, unit } of this.#entries) {
      const stats = entry.type === 'directory' ? destination.statsOf(entry.name) : undefined
      if (!stats?.isDirectory()) continue
      this.#journal.add({
        name: `${entry.name}/`,
        job: this.#job.id,
        unit: unit.unitId,
        identity: identityOf(stats),
        ...(clones.has(entry.name) && { lacksRepository: true }),
        ...(!unit.hasExited && { isProvisional: true }),
      })
    }
  }

  /**
   * Lists what was fetched while the job ran, and is in none of its final lists: the job created it, and removed it again.
   * After a success, that includes what a rerun started without and did not create again. It also includes what was
   * fetched under its own name before another element wrote that too.
   */
  async listVanished(destination: Destination, hasSucceeded = false): Promise<Result[]> {
    const undone = (hasSucceeded ? (this.#job.upload.undone ?? []) : [])
      .flatMap((name) => this.#journal.recordOf(name) ?? [])
      // A file that is named after its run, such as `slurm-123.out`, has no successor.
      .filter(({ job, name }) => this.#job.repeats?.(job) && !name.includes(String(jobNumberOf(submittedIdOf(job)))))
    for (const { name } of undone) this.outdated.add(name)
    const caches = this.#entries.filter(({ entry }) => entry.type === 'cache')
    const vanished: Result[] = []
    const { isByItem } = this.#job
    const moved = (isByItem ? this.#journal.fileRecords() : []).filter(
      (known) => known.isGenerated && !known.writtenAs && this.#isOwn(known) && isByItem!(known.name),
    )
    for (const { name } of moved) this.moved.add(name)
    for (const known of [...this.#provisionalRecords(), ...undone, ...moved]) {
      const name = known.name.replace(/\/$/, '')
      if (known.wasInput || this.#entryAt(name) || caches.some(({ entry }) => isWithin(name, entry.name))) continue
      const local = destination.statsOf(name) && (await destination.inspect(name))
      const isUntouched = local?.digest === (known.digest ?? '')
      if (isUntouched) vanished.push({ entry: { type: 'deleted', name }, unit: this.#job.units[0]! })
    }
    return vanished
  }

  /** Records that the folder has everything that the job left, and lacks what it has `removed`. */
  markFetched(removed: Iterable<string>): void {
    const { id: job, after, upload, snapshot } = this.#job
    for (const { isProvisional: _isProvisional, ...known } of this.#provisionalRecords()) this.#journal.add(known)
    for (const name of removed) {
      const wasInput = this.#entryAt(name)?.base !== undefined && mainFileOf(name) === name
      this.#journal.add({ name, job, isRemoved: true, ...(wasInput && { wasInput }) })
    }
    for (const { entry } of this.#entries)
      if (entry.type === 'link' && !staysInside(entry) && !this.#journal.recordOf(entry.name))
        this.#journal.add({ name: entry.name, job, isLeftOut: true })
    const lastWriteMs = this.#journal.jobRecordOf(job)?.lastWriteMs ?? this.#lastWriteMs
    this.#journal.add({ name: `/${job}`, job, after, snapshot, readAtMs: upload.readAtMs, lastWriteMs })
  }

  /** Records how new the results are that have arrived without the rest, so that make notices edits during the job. */
  markPartlyFetched(): void {
    this.#journal.recordPartialFetch(this.#job.id, this.#job.upload.readAtMs, this.#lastWriteMs)
  }

  /** Returns where the contents are that the job got, given the file that its result has replaced. */
  #versionSent(previous: LocalFile, digest: string, known: JournalRecord | undefined): JournalRecord['before'] {
    const { directory } = this.#options.displacedFiles
    if (!previous.isBase) return known?.digest === previous.digest && this.#isReplaced(known) ? known.before : undefined
    if (previous.digest === digest) return 'same'
    return directory === undefined ? undefined : { path: join(directory, previous.name) }
  }

  /** Returns whether a result is from this job, or from a run that it repeats. */
  #isReplaced(known: JournalRecord): boolean {
    const isRepeated = Boolean(this.#job.repeats?.(known.job)) && !this.#isFromOtherElement(known)
    return isRepeated || this.#isOwn(known) || this.#isFromEarlierAttempt(known)
  }

  #provisionalRecords(): JournalRecord[] {
    return this.#journal.provisionalRecords().filter((known) => this.#isReplaced(known))
  }

  #entryAt(name: string): ResultEntry | undefined {
    this.#byName ??= new Map(this.#entries.map(({ entry }) => [entry.name, entry]))
    return this.#byName.get(name)
  }

  /** Deleting a result only makes room for the next, and repeating a fetch asks for the job's files again. */
  #whoDeleted(name: string, known: JournalRecord | undefined): Origin {
    const { wasSentFromHere, upload } = this.#job
    if (!wasSentFromHere?.(name) || (known && (known.isGenerated || this.#isOwn(known)))) return 'superseded'
    if (!known?.isRemoved) return 'user'
    return known.atMs > upload.knownUntil && !this.#isFromPredecessor(known) ? 'parallel' : 'superseded'
  }

  #isFromPredecessor({ job }: JournalRecord): boolean {
    return this.#job.after.some((earlier) => isPartOf(job, earlier))
  }

  /** Recognises this job's result after a power cut has shortened it. Its record may be lost too. */
  #isTorn(local: LocalFile): boolean {
    const [known, entry] = [this.#journal.recordOf(local.name), this.#entryAt(local.name)]
    if (known?.digest === local.digest || !entry) return false
    return isTornCopy(local, entry) || (known !== undefined && this.#isOwn(known) && hasLostData(known, local.stats))
  }

  #isOwn({ job, unit, isSetAside }: JournalRecord): boolean {
    return !isSetAside && (unit === undefined ? job === this.#job.id : this.#units.has(unit))
  }

  /** A partial rerun replaces the results of the elements that it repeats. */
  #isFromRerun({ job, unit }: JournalRecord, writer: ResultUnit): boolean {
    if (!this.#job.partialReruns?.includes(submittedIdOf(job))) return false
    const element = elementOf(writer.unitId)
    return element === elementOf(unit) || (this.#job.repeatedElements?.has(element) ?? false)
  }

  /** A partial rerun is sent the results of the other elements, which it would not have seen in the first run. */
  #isFromOtherElement({ job, unit }: JournalRecord): boolean {
    const { partialReruns = [], completedRuns = [] } = this.#job
    const run = submittedIdOf(job)
    return partialReruns.includes(run) || (completedRuns.includes(run) && !this.#elements.has(elementOf(unit)))
  }

  /** A later attempt may have started over, so it has not necessarily seen such a file. */
  #isFromEarlierAttempt({ unit = '' }: JournalRecord): boolean {
    const writer = parseUnitId(unit)
    return writer !== undefined && writer.attempt < (this.#attempts.get(writer.jobId) ?? 0)
  }

  #isFromSuccessor({ job }: JournalRecord): boolean {
    return this.#successors.has(job)
  }
}

/** Returns whether two ids name the same job, or an array and one of its elements. */
function isPartOf(one: JobId, other: JobId): boolean {
  return one === other || one.startsWith(`${other}_`) || other.startsWith(`${one}_`)
}
