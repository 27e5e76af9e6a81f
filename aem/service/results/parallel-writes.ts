import { parseElementId, parseUnitId, submittedIdOf, type JobId } from '../../protocol/index.ts'
import type { Base, Destination, ListedEntry } from '../../data/results/index.ts'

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
  readonly #writes = new Map<string, Write[]>()
  readonly #nameOf: (job: JobId) => Promise<string>

  constructor(nameOf: (job: JobId) => Promise<string>) {
    this.#nameOf = nameOf
  }

  /** Compares a job's results with those that were added. Call it before they are applied to the sandbox. */
  async find(entries: readonly ListedEntry[], sandbox: Pick<Destination, 'statsOf'>): Promise<ParallelWrite[]> {
    const found = new Map<string, ParallelWrite>()
    for (const listed of entries) {
      const { name } = listed.entry
      const [write, earlier] = [writeOf(listed), this.#writes.get(name)]
      if (!write || !earlier || found.has(name)) continue
      for (const other of earlier) {
        if (submittedIdOf(other.job) === submittedIdOf(write.job)) continue
        if (!isSameVersion(other.base, write.base) || other.sha256 === write.sha256) continue
        // The user has merged the two versions since.
        const localMs = sandbox.statsOf(name)?.mtimeMs ?? 0
        if (localMs > Math.max(write.mtimeMs, earlier.at(-1)!.mtimeMs, other.mtimeMs) + MTIME_TOLERANCE_MS) continue
        if (await this.#areRunsOfOneElement(other.job, write.job)) continue
        found.set(name, { name, jobs: [other.job, write.job] })
        break
      }
    }
    return [...found.values()]
  }

  add(entries: readonly ListedEntry[]): void {
    for (const listed of entries) {
      const { name, type } = listed.entry
      const write = writeOf(listed)
      if (type === 'deleted') this.#writes.delete(name)
      if (!write) continue
      const writes = this.#writes.get(name) ?? []
      // If several elements of an array write one file, the first keeps the name.
      const last = writes.at(-1)
      if (last && submittedIdOf(last.job) === submittedIdOf(write.job)) continue
      this.#writes.set(name, [...writes, write])
    }
  }

  /** A partial rerun keeps the array's name and the element's index. */
  async #areRunsOfOneElement(one: JobId, other: JobId): Promise<boolean> {
    const element = parseElementId(one)?.element
    if (element === undefined || element !== parseElementId(other)?.element) return false
    return (await this.#nameOf(submittedIdOf(one))) === (await this.#nameOf(submittedIdOf(other)))
  }
}

function writeOf({ entry, unit }: ListedEntry): Write | undefined {
  if (entry.isDeclared || entry.type !== 'file') return undefined
  return { job: parseUnitId(unit.unitId)!.jobId, base: entry.base, sha256: entry.sha256, mtimeMs: entry.mtimeMs }
}

function isSameVersion(one: Base | undefined, other: Base | undefined): boolean {
  if (!one || !other) return one === other
  return one.bytes === other.bytes && Math.abs(one.mtimeMs - other.mtimeMs) < MTIME_TOLERANCE_MS
}
