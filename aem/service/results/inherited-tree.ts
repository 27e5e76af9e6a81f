import { lstatSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { parseUnitId, submittedIdOf, type JobId } from '../../protocol/index.ts'
import { parentOf, PROVENANCE_NAME, TimeSlice } from '../../data/folders/index.ts'
import {
  NO_PROVENANCE,
  provenanceShape,
  type Origin,
  type Provenance,
  type Result,
  type Tree,
} from '../../data/merge/index.ts'
import { Destination, digestOf, type LocalFile, type PagedListing, type ResultUnit } from '../../data/results/index.ts'
import { relationOf, type Outlines } from './partial-reruns.ts'

const PROVENANCE_BYTES_MAX = 256 * 1024 ** 2

/** The sandbox of a new unit, as it receives the results of earlier jobs, one after another. */
export class InheritedTree implements Tree {
  /** The files that have arrived, with their digests. The caller empties it. */
  readonly arrived: [name: string, sha256: string][] = []
  /** When the folder was read for each job or whole array, as far as that is known. */
  readonly readTimes: ReadonlyMap<JobId, number>
  /** The directories for the items of each array, as far as they are known. */
  readonly items: ReadonlyMap<JobId, readonly string[]>
  readonly #sandbox: string
  readonly #runs: readonly JobId[]
  readonly #outlines: Outlines
  readonly #merged: ReadonlySet<JobId>
  readonly #open: ReadonlySet<string>
  readonly #absent: ReadonlySet<string> | undefined
  readonly #results: ReadonlyMap<string, string>
  readonly #edited: ReadonlyMap<string, JobId>
  /** Set for a folder that 0.4 sent. It has no provenance, so only a later time marks a file as an edit. */
  readonly #goesByTimes: boolean
  /** What earlier jobs wrote under the names that the current one has too, oldest first. */
  #writers = new Map<string, Result[]>()
  #units: readonly ResultUnit[] = []

  constructor(sandbox: string, jobIds: readonly JobId[], outlines: Outlines, { hasFormerDefaults = false } = {}) {
    const provenance = readProvenance(join(sandbox, PROVENANCE_NAME))
    const { merged, open, results, edited, absent } = provenance
    this.#goesByTimes = hasFormerDefaults && provenance === NO_PROVENANCE
    this.readTimes = new Map(provenance.readTimes.map(({ job, atMs }) => [job, atMs]))
    this.items = new Map(provenance.items?.map(({ job, directories }) => [job, directories]))
    this.#sandbox = sandbox
    this.#runs = jobIds.map(submittedIdOf)
    this.#outlines = outlines
    // A rerun of a stored folder may start from other jobs than the first run did.
    const firstUnmerged = jobIds.findIndex((id) => !merged.includes(id) && !merged.includes(submittedIdOf(id)))
    const unmerged = firstUnmerged < 0 ? [] : this.#runs.slice(firstUnmerged)
    this.#merged = new Set(this.#runs.filter((run) => !unmerged.includes(run)))
    this.#open = new Set(open)
    this.#absent = absent && new Set(absent)
    this.#results = new Map(results.map(({ name, digest }) => [name, digest]))
    this.#edited = new Map(edited.map(({ name, job }) => [name, job]))
  }

  /** Whether the folder came with all that the jobs have left, so that nothing needs to be read from them. */
  get isComplete(): boolean {
    return this.#open.size === 0 && this.#runs.every((run) => this.#merged.has(run))
  }

  /** Returns whether the folder came with the results of a job. */
  hasMerged(job: JobId): boolean {
    return this.#merged.has(submittedIdOf(job))
  }

  /** Prepares for the next job, given its started units and the lists of the jobs before it. */
  async begin(units: readonly ResultUnit[], listing: PagedListing, earlier: readonly PagedListing[]): Promise<void> {
    const [sandbox, slice] = [Destination.forReading(this.#sandbox), new TimeSlice()]
    this.#units = units
    this.#writers = new Map()
    for (const { entry, unit } of listing) {
      const { name, type } = entry
      const mayCollide = earlier.length > 0 && type !== 'directory' && !this.isPast(name, unit)
      if (mayCollide && (entry.base || sandbox.statsOf(name))) this.#writers.set(name, [])
      if (slice.isOver) await slice.next()
    }
    for (const results of this.#writers.size > 0 ? earlier : [])
      for (const { entry, unit } of results) {
        this.#writers.get(entry.name)?.push({ entry, unit })
        if (slice.isOver) await slice.next()
      }
  }

  isPast(name: string, unit: ResultUnit): boolean {
    const run = submittedIdOf(unit.unitId)
    if (this.#merged.has(run) && !this.#open.has(name)) return true
    const editedAfter = this.#edited.get(name)
    return editedAfter !== undefined && this.#runs.indexOf(editedAfter) >= this.#runs.indexOf(run)
  }

  originOf(name: string, local: LocalFile | undefined, { entry, unit }: Result): Origin {
    const writer = this.writerOf(name, local)
    if (writer) return relationOf(writer, unit, this.#units, this.#outlines)
    if (!local) return this.#isDeleted(name, unit) ? 'user' : 'superseded'
    if (this.#results.get(name) === local.digest) return 'superseded'
    const isOlder = entry.type === 'file' && local.stats.mtimeMs <= entry.mtimeMs
    return this.#goesByTimes && isOlder ? 'superseded' : 'user'
  }

  /** Returns whether the user has deleted a file that an unfetched job got. Otherwise it may only have stayed behind. */
  #isDeleted(name: string, { unitId }: ResultUnit): boolean {
    const run = submittedIdOf(unitId)
    if (!this.#absent || !this.readTimes.has(run) || this.#merged.has(run)) return false
    for (let path = name; path !== ''; path = parentOf(path)) if (this.#absent.has(path)) return false
    return true
  }

  /** Returns the unit of an earlier job that wrote a file's contents or, without `local`, that deleted it last. */
  writerOf(name: string, local: LocalFile | undefined): ResultUnit | undefined {
    const writers = this.#writers.get(name) ?? []
    if (local) return writers.findLast(({ entry }) => digestOf(entry) === local.digest)?.unit
    const last = writers.at(-1)
    return last?.entry.type === 'deleted' ? last.unit : undefined
  }

  looksAsSent(): boolean {
    return true
  }

  isInUse(): boolean {
    return false
  }

  async hasCopy(): Promise<boolean> {
    return true
  }

  record(name: string, digest: string, { entry }: Result): void {
    if (entry.type === 'file') this.arrived.push([name, digest])
  }

  release(): boolean {
    return true
  }

  setAside({ name }: LocalFile): never {
    throw new Error(`nothing is set aside in a sandbox, but ${name} was`)
  }
}

export function jobOf({ unitId }: ResultUnit): JobId {
  return parseUnitId(unitId)!.jobId
}

function readProvenance(file: string): Provenance {
  const stats = lstatSync(file, { throwIfNoEntry: false })
  if (!stats?.isFile()) return NO_PROVENANCE
  try {
    if (stats.size > PROVENANCE_BYTES_MAX) throw new Error('it is too large')
    return provenanceShape(JSON.parse(readFileSync(file, 'utf8')), 'provenance')
  } catch (cause) {
    throw new RoostError('UNIT_FAILED', `the folder's ${PROVENANCE_NAME} is damaged; submit the job again`, { cause })
  }
}
