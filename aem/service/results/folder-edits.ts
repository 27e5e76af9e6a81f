import { lutimesSync } from 'node:fs'
import { join } from 'node:path'
import { visitAll } from '../../execution/index.ts'
import { diskPath, pastTimesFor, TimeSlice } from '../../data/folders/index.ts'
import type { Merge } from '../../data/merge/index.ts'
import { hasBuildFile, type Destination, type PagedListing } from '../../data/results/index.ts'

/** Covers the precision that a modification time loses when it is set. */
const MTIME_TOLERANCE_MS = 0.01

interface Edit {
  readonly mtimeMs: number
  /** The time just after the results of the last job that ran during the edit. */
  laterMs?: number
}

/**
 * Finds the files of a folder that were edited while an earlier job ran, and dates them after that job's results, so that
 * make rebuilds those. It chooses the times that the owner's machine does once it has the results (`Journal.laterTimesOf`
 * and `touchEdits`). The times are only an output: no merge depends on them.
 */
export class FolderEdits {
  readonly #sandbox: string
  readonly #edits = new Map<string, Edit>()

  constructor(sandbox: string) {
    this.#sandbox = sandbox
  }

  /** Notes the files that are newer than the first job's submission. Call it before any results are applied. */
  async scan(sinceMs: number): Promise<void> {
    await visitAll(this.#sandbox, '', {
      see: (visit) => {
        if ('problem' in visit || !visit.stats.isFile() || visit.stats.mtimeMs <= sinceMs) return
        this.#edits.set(visit.name, { mtimeMs: visit.stats.mtimeMs })
      },
    })
  }

  /** Takes account of a job whose results have been applied. */
  async add(listing: PagedListing, { times, conflicts }: Merge, readAtMs: number): Promise<void> {
    if (this.#edits.size === 0) return
    const [slice, lastWriteMs] = [new TimeSlice(), times.lastMs]
    for (const { entry } of listing) {
      if (slice.isOver) await slice.next()
      if (entry.type !== 'file' || conflicts.has(entry.name)) continue
      // The file is a result that was fetched, or has just been replaced by one.
      const edit = this.#edits.get(entry.name)
      if (edit && edit.mtimeMs <= times.timeOf(entry) + MTIME_TOLERANCE_MS) this.#edits.delete(entry.name)
    }
    for (const edit of this.#edits.values())
      if (readAtMs < edit.mtimeMs && edit.mtimeMs <= lastWriteMs)
        edit.laterMs = Math.max(edit.laterMs ?? 0, Math.ceil(lastWriteMs) + 1)
  }

  /** Gives the edited files their later times. In a project with a build file, they keep their order. */
  async touch(sandbox: Pick<Destination, 'statsOf'>): Promise<void> {
    const edits = [...this.#edits].filter(([, { laterMs }]) => laterMs !== undefined)
    if (edits.length === 0) return
    const [slice, stepMs] = [new TimeSlice(), hasBuildFile(this.#sandbox) ? 1 : 0]
    edits.sort(([, one], [, other]) => one.mtimeMs - other.mtimeMs)
    for (const [rank, [name, { mtimeMs, laterMs }]] of edits.entries()) {
      if (sandbox.statsOf(name)?.mtimeMs === mtimeMs)
        lutimesSync(diskPath(join(this.#sandbox, name)), new Date(), new Date(laterMs! + rank * stepMs))
      if (slice.isOver) await slice.next()
    }
  }
}

/** Dates a sandbox's files from the future in the past, in their order. */
export async function moveFutureTimes(sandbox: string): Promise<void> {
  const [nowMs, slice, future] = [Date.now(), new TimeSlice(), new Map<string, number>()]
  await visitAll(sandbox, '', {
    see(visit) {
      if ('stats' in visit && visit.stats.isFile() && visit.stats.mtimeMs > nowMs)
        future.set(visit.name, visit.stats.mtimeMs)
    },
  })
  const moved = pastTimesFor(future.values(), nowMs)
  for (const [name, mtimeMs] of future) {
    lutimesSync(diskPath(join(sandbox, name)), new Date(), moved.get(mtimeMs)! / 1_000)
    if (slice.isOver) await slice.next()
  }
}
