import { parseElementId, parseUnitId, submittedIdOf, type JobId } from '../../protocol/index.ts'
import { TimeSlice } from '../../data/folders/index.ts'
import type { Base, Destination, ListedEntry, PagedListing } from '../../data/results/index.ts'

/** Covers the precision that a modification time loses when it is set. */
const MTIME_TOLERANCE_MS = 0.01

interface Write {
  /** The job or array element. */
  readonly job: JobId
  readonly base: Base | undefined
  readonly sha256: string | undefined
  readonly mtimeMs: number
}

export interface ParallelWrite {
  readonly name: string
  readonly jobs: readonly [JobId, JobId]
}

/**
 * Finds the files that two jobs changed without seeing each other's change. A worker may not read the descriptions of
 * those jobs, so it goes by their results: both started from the same version of the file, or both created it.
 */
export class ParallelWrites {
  readonly #earlier: readonly PagedListing[]
  readonly #nameOf: (job: JobId) => string

  constructor(earlier: readonly PagedListing[], nameOf: (job: JobId) => string) {
    this.#earlier = earlier
    this.#nameOf = nameOf
  }

  /** Yields the conflicts of a job's results with the earlier ones. Call it before they are applied. */
  async *find(listing: PagedListing, sandbox: Pick<Destination, 'statsOf'>): AsyncGenerator<ParallelWrite, void, void> {
    if (this.#earlier.length === 0) return
    const slice = new TimeSlice()
    const cursors = this.#earlier.map((earlier) => {
      const rest = earlier[Symbol.iterator]()
      return { rest, next: rest.next() }
    })
    for (const { entries, lastName } of listing.pages()) {
      const writes = new Map(entries.map(({ entry }): [string, Write[]] => [entry.name, []]))
      for (const cursor of cursors)
        for (; !cursor.next.done && cursor.next.value.entry.name <= lastName; cursor.next = cursor.rest.next()) {
          const ofName = writes.get(cursor.next.value.entry.name)
          if (ofName) addWrite(ofName, cursor.next.value)
          if (slice.isOver) await slice.next()
        }
      for (const listed of entries) {
        const { name } = listed.entry
        const [write, earlier] = [writeOf(listed), writes.get(name)]
        const other = write && earlier && this.#conflictOf(name, write, earlier, sandbox)
        if (!other) continue
        writes.delete(name)
        yield { name, jobs: [other.job, write.job] }
      }
    }
  }

  #conflictOf(
    name: string,
    write: Write,
    earlier: readonly Write[],
    sandbox: Pick<Destination, 'statsOf'>,
  ): Write | undefined {
    for (const other of earlier) {
      if (submittedIdOf(other.job) === submittedIdOf(write.job)) continue
      if (!isSameVersion(other.base, write.base) || other.sha256 === write.sha256) continue
      // The user has merged the two versions since.
      const localMs = sandbox.statsOf(name)?.mtimeMs ?? 0
      if (localMs > Math.max(write.mtimeMs, earlier.at(-1)!.mtimeMs, other.mtimeMs) + MTIME_TOLERANCE_MS) continue
      if (!this.#areRunsOfOneElement(other.job, write.job)) return other
    }
    return undefined
  }

  /** A partial rerun keeps the array's name and the element's index. */
  #areRunsOfOneElement(one: JobId, other: JobId): boolean {
    const element = parseElementId(one)?.element
    if (element === undefined || element !== parseElementId(other)?.element) return false
    return this.#nameOf(submittedIdOf(one)) === this.#nameOf(submittedIdOf(other))
  }
}

/** Adds an entry to the writes of its name. */
function addWrite(writes: Write[], listed: ListedEntry): void {
  if (listed.entry.type === 'deleted') writes.length = 0
  const [write, last] = [writeOf(listed), writes.at(-1)]
  // If several elements of an array write one file, the first keeps the name.
  if (write && (!last || submittedIdOf(last.job) !== submittedIdOf(write.job))) writes.push(write)
}

function writeOf({ entry, unit }: ListedEntry): Write | undefined {
  if (entry.isDeclared || entry.type !== 'file') return undefined
  return { job: parseUnitId(unit.unitId)!.jobId, base: entry.base, sha256: entry.sha256, mtimeMs: entry.mtimeMs }
}

function isSameVersion(one: Base | undefined, other: Base | undefined): boolean {
  if (!one || !other) return one === other
  return one.bytes === other.bytes && Math.abs(one.mtimeMs - other.mtimeMs) < MTIME_TOLERANCE_MS
}
