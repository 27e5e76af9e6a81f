import { asRoostError, BoundedMap, RoostError, type PeerId } from '../../../overlay/index.ts'
import { SandboxResults, Selector, type BackEnd, type UnitResults } from '../../execution/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import { referToInputs, type FolderService, type Piece, type Reference } from '../folders/index.ts'
import {
  parseUnitId,
  READ_ACTION,
  submittedIdOf,
  VerifiedSubmission,
  type CheckStatement,
  type JobId,
  type UnitId,
  ownsJobsOf,
} from '../../protocol/index.ts'
import {
  encodeFiles,
  sha256Of,
  type FileEntry,
  type FileRequest,
  type ListLine,
  type ListRequest,
  type ResultEntry,
} from '../../data/results/index.ts'
import { decodeStatement, type ReadAccess, type Reading } from '../http/index.ts'
import { unreadableEntry } from './backup-contents.ts'
import { isDamage, type BackupFile, type ReadBackup } from './backup-file.ts'
import type { Arrival } from './backup-receiver.ts'
import type { BackupStore } from './backup-store.ts'
import type { LostResults } from './lost-results.ts'
import { NamedFiles, pathsNamedIn } from './named-files.ts'
import { OpenBackups } from './open-backups.ts'

/** The longest pause within a fetch, in which the client merges or writes. */
const READ_PAUSE_MS = 10_000
const READ_JOBS_COUNT_MAX = 1_000

/** A request for the results of one job, with the owner's signed read request or the submission of a later job. */
export interface ResultCall extends Reading {
  readonly jobId: JobId
  readonly signal: AbortSignal
  /** A signed submission that names the job in `stage.results` or `stage.from`, as base64 CBOR. */
  readonly submission?: string | undefined
}

type WantedFile = FileRequest['files'][number]

export interface HeldResultsDependencies {
  readonly self: PeerId
  readonly launcher: Pick<BackEnd, 'orderOf' | 'directoryOf' | 'journals'>
  readonly store: BackupStore
  readonly lost: Pick<LostResults, 'explain'>
  readonly folders: Pick<FolderService, 'inputsOf'>
  readonly readers: ReadAccess
  readonly check: CheckStatement
  onDamage(node: PeerId, unitId: UnitId): Promise<void>
}

/** Serves the results that are on this node, in sandboxes and in backups, to their owners. */
export class HeldResults {
  readonly #dependencies: HeldResultsDependencies
  /** The owner that each call has proved to act for. A long transfer outlasts the signature that started it. */
  readonly #verified = new WeakMap<ResultCall, string>()
  readonly #laterJobs = new WeakMap<ResultCall, VerifiedSubmission>()
  readonly #backups = new OpenBackups()
  /** When the results of each job's own units were last being read. */
  readonly #readMs = new BoundedMap<JobId, number>(READ_JOBS_COUNT_MAX)

  constructor(dependencies: HeldResultsDependencies) {
    this.#dependencies = dependencies
  }

  /**
   * Throws unless a member in good standing has signed a call, so that a refusal is the response's status rather than
   * part of its stream. Ownership is checked for each unit, as is a `submission`.
   */
  requireSigned(call: ResultCall): void {
    if (call.submission !== undefined) return
    if (call.statement === undefined)
      throw new RoostError('DENIED', `only its owner may read the results of job ${call.jobId}`)
    this.#dependencies.check(decodeStatement(Buffer.from(call.statement, 'base64')), READ_ACTION, { fresh: false })
  }

  /** Returns whether a job's results are being fetched, or have just been. */
  isBeingRead(jobId: JobId): boolean {
    return performance.now() - (this.#readMs.get(jobId) ?? -Infinity) < READ_PAUSE_MS
  }

  async *#reading(
    results: UnitResults,
    { name, bytes }: Pick<FileEntry, 'name' | 'bytes'>,
    jobId: JobId,
  ): AsyncGenerator<Uint8Array, void, void> {
    for await (const data of results.read(name, bytes)) {
      this.#readMs.set(submittedIdOf(jobId), performance.now())
      yield data
    }
  }

  async *list(request: ListRequest, call: ResultCall): AsyncGenerator<ListLine, void, void> {
    const [selector, slice] = [new Selector(request), new TimeSlice()]
    for (const unitId of request.unitIds)
      try {
        const results = await this.#open(request.node, unitId, call)
        for (const found of await selector.select(await results.entries(selector))) {
          const lacksHash = request.hashes && found.type === 'file' && !found.isOmitted && found.sha256 === undefined
          const entry = lacksHash ? await withHash(found, this.#reading(results, found, call.jobId)) : found
          yield { type: 'entry', unitId, entry }
          if (slice.isOver) await slice.next()
        }
        yield { type: 'end', unitId, replica: this.#dependencies.self }
      } catch (thrown) {
        yield { type: 'error', unitId, error: asRoostError(thrown).toJSON() }
      }
  }

  read({ node, files }: FileRequest, call: ResultCall): AsyncIterable<Uint8Array> {
    return encodeFiles(files, this.#fileReader(node, call))
  }

  /** Reads files for a node that has the job's inputs, with references in place of their chunks. */
  async *readChanges({ node, files }: FileRequest, call: ResultCall): AsyncGenerator<Piece, void, void> {
    const { launcher, folders } = this.#dependencies
    const order = files[0] && launcher.orderOf(files[0].unitId)
    const isOfJob = order && submittedIdOf(order.jobId) === submittedIdOf(call.jobId)
    const inputs = isOfJob ? await folders.inputsOf(order.owner, order.folder?.snapshot) : undefined
    const read = this.#fileReader(node, call)
    yield* encodeFiles<WantedFile, Reference>(files, (file) => referToInputs(read(file), file.bytes, inputs))
  }

  #fileReader(node: PeerId, call: ResultCall): (file: WantedFile) => AsyncIterable<Uint8Array> {
    let last: { readonly unitId: UnitId; readonly results: Promise<UnitResults> } | undefined
    const open = (unitId: UnitId): Promise<UnitResults> => this.#open(node, unitId, call)
    const [read, { onDamage }] = [this.#reading.bind(this), this.#dependencies]
    return async function* (file) {
      if (last?.unitId !== file.unitId) last = { unitId: file.unitId, results: open(file.unitId) }
      try {
        yield* read(await last.results, file, call.jobId)
      } catch (thrown) {
        if (isDamage(thrown)) await onDamage(node, file.unitId)
        throw thrown
      }
    }
  }

  /** Opens the backup that `node` sent. Throws `UNIT_NOT_FOUND` or `DENIED`. */
  async backup(node: PeerId, unitId: UnitId, call: ResultCall): Promise<BackupFile> {
    const backup = await this.#findBackup(node, unitId)
    this.#requireReader(unitId, backup.owner, call)
    return backup
  }

  /** Opens a backup that may still be arriving. Throws `DENIED`. */
  async arriving(arrival: Arrival, read: ReadBackup, call: ResultCall): Promise<BackupFile> {
    const backup = await this.#backups.open(arrival, read)
    this.#requireReader(arrival.unitId, backup.owner, call)
    return backup
  }

  async #open(node: PeerId, unitId: UnitId, call: ResultCall): Promise<UnitResults> {
    const source = await this.#find(node, unitId)
    const { owner } = source.results
    const requireAll = (): void => this.#requireReader(unitId, owner, call)
    const later = this.#laterJobOf(call)
    const paths = later && ownsJobsOf(later, owner) ? pathsNamedIn(later.submission.description, unitId) : []
    if (paths.length > 0) return new NamedFiles(source, paths, requireAll)
    requireAll()
    return source.results
  }

  async #find(node: PeerId, unitId: UnitId): Promise<{ results: UnitResults; sandbox?: string }> {
    const { self, launcher } = this.#dependencies
    if (node !== self) return { results: await this.#findBackup(node, unitId) }
    const element = launcher.journals?.find(unitId)
    if (element) return { results: element }
    const loss = launcher.orderOf(unitId) ? undefined : this.#dependencies.lost.explain(unitId)
    if (loss) throw loss
    const directory = launcher.directoryOf(unitId)
    return { results: new SandboxResults(launcher.orderOf(unitId)!, directory), sandbox: directory.work }
  }

  async #findBackup(node: PeerId, unitId: UnitId): Promise<BackupFile> {
    const { store } = this.#dependencies
    const stored = await store.get(node, unitId)
    if (!stored) throw new RoostError('UNIT_NOT_FOUND', `this node has no backup of unit ${unitId}`)
    return this.#backups.open(stored, store.pathOf(stored))
  }

  #requireReader(unitId: UnitId, owner: string, call: ResultCall): void {
    const id = submittedIdOf(call.jobId)
    if (!parseUnitId(unitId) || submittedIdOf(unitId) !== id)
      throw new RoostError('DENIED', `unit ${unitId} does not belong to job ${id}`)
    if (this.#verified.get(call) === owner) return
    const later = this.#laterJobOf(call)
    if (later === undefined) this.#dependencies.readers.require({ id, owner }, call)
    else if (
      !ownsJobsOf(later, owner) ||
      !later.submission.description.stage.results?.some((job) => submittedIdOf(job) === id)
    )
      throw new RoostError('DENIED', `the results of job ${id} are available only to its owner's jobs that name it`)
    this.#verified.set(call, owner)
  }

  /** Verifies the submission in a call, if it has one. */
  #laterJobOf(call: ResultCall): VerifiedSubmission | undefined {
    if (call.submission === undefined) return undefined
    const later =
      this.#laterJobs.get(call) ??
      VerifiedSubmission.verify(decodeStatement(Buffer.from(call.submission, 'base64')), this.#dependencies.check)
    this.#laterJobs.set(call, later)
    return later
  }
}

function withHash(file: FileEntry, contents: AsyncIterable<Uint8Array>): Promise<ResultEntry> {
  return sha256Of(contents).then(
    (sha256) => ({ ...file, sha256 }),
    (error: Error) => unreadableEntry(file, error.message),
  )
}
