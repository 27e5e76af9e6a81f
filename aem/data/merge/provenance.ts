import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { shape, type ShapeOf } from '../../../overlay/index.ts'
import { earlierJobFor, EARLIER_JOBS_MAX, ELEMENTS_COUNT_MAX, submittedIdOf } from '../../protocol/index.ts'
import { ENTRIES_COUNT_MAX, TimeSlice } from '../folders/index.ts'
import { Destination, identityOf, ignoringErrors, isEmpty, type Journal, type JournalRecord } from '../results/index.ts'

/**
 * A job that starts from earlier jobs gets what they left, plus the user's own edits. Only the user's journal can tell those
 * from results, so what it knows travels with the folder, in a file that the worker removes.
 */

const name = shape.text(4_096)
export const provenanceShape = shape.record({
  /** The first jobs of `stage.results`, as far as all their results have been merged into the folder. */
  merged: shape.list(shape.text(64), EARLIER_JOBS_MAX),
  /** When the folder was read for the jobs of `stage.results`, by the clock of its files. */
  readTimes: shape.list(shape.record({ job: shape.text(64), atMs: shape.real }), EARLIER_JOBS_MAX),
  /** The paths at which the folder may nevertheless lack their results, through no edit of the user's. */
  open: shape.list(name, ENTRIES_COUNT_MAX),
  /** The files that are results, and not edits, as long as they have these contents. */
  results: shape.list(shape.record({ name, digest: shape.text(4_100) }), ENTRIES_COUNT_MAX),
  /** The paths that the user has changed or deleted since fetching them from a later job of `stage.results`. */
  edited: shape.list(shape.record({ name, job: shape.text(64) }), ENTRIES_COUNT_MAX),
  /**
   * The paths that the snapshot lacks through no edit of the user's, with all that is below them. The user has deleted any other
   * file that a job in `readTimes` got and the snapshot lacks. Absent if that is unknown.
   */
  absent: shape.optional(shape.list(name, ENTRIES_COUNT_MAX)),
  /** The directories for the items of the arrays in `stage.results`. A worker may not read those jobs. */
  items: shape.optional(
    shape.list(
      shape.record({ job: shape.text(64), directories: shape.list(shape.text(255), ELEMENTS_COUNT_MAX) }),
      EARLIER_JOBS_MAX,
    ),
  ),
})

export type Provenance = ShapeOf<typeof provenanceShape>

export const NO_PROVENANCE: Provenance = { merged: [], readTimes: [], open: [], results: [], edited: [] }

/** Describes a folder to a job that starts from `references`. `sent` has the paths that go into its snapshot. */
export async function provenanceOf(
  journal: Journal,
  references: readonly string[],
  sent: ReadonlySet<string>,
): Promise<Provenance> {
  const ids = references.map((reference) => earlierJobFor(reference))
  const firstUnmerged = ids.findIndex((id) => !journal.hasFetched(id) && !journal.hasFetched(submittedIdOf(id)))
  const merged = firstUnmerged < 0 ? ids : ids.slice(0, firstUnmerged)
  const [unmergedRuns, runs] = [new Set(ids.slice(merged.length).map(submittedIdOf)), new Set(ids.map(submittedIdOf))]
  const folder = Destination.forReading(journal.directory)
  const records = journal.pathRecords()
  const contested = new Set(
    records.flatMap((one) => (one.conflictsWith && folder.statsOf(one.name) ? one.conflictsWith : [])),
  )
  // Another job can have replaced a result only if it was fetched later.
  const mergedAtMs = Math.min(
    ...merged.map((id) => (journal.jobRecordOf(id) ?? journal.jobRecordOf(submittedIdOf(id)))!.atMs),
  )
  const open = new Set(contested)
  const results: Provenance['results'][number][] = []
  const edited: Provenance['edited'][number][] = []
  const absent = new Set([...unmergedRuns].flatMap((job) => journal.outsideInputsOf(job)))
  const slice = new TimeSlice()
  // A job that starts from one element gets that element's files under their own names.
  const parted = new Set(
    references.flatMap((one, at) => (one === submittedIdOf(ids[at]!) ? [] : submittedIdOf(ids[at]!))),
  )
  for (const record of records) {
    if (slice.isOver) await slice.next()
    const [path, job] = [record.name.replace(/\/$/, ''), submittedIdOf(record.job)]
    const stats = folder.statsOf(path)
    // As in a fetch, deleting a result only makes room for the next.
    if (!stats && (record.isGenerated || record.isRemoved)) absent.add(path)
    const isLeftOut = stats ? !sent.has(path) : record.isLeftOut === true
    // The worker compares the contents, so a file that looks untouched need not be read here.
    const looksUntouched = stats?.isFile() === true && record.identity === identityOf(stats)
    const isResult = isLeftOut || looksUntouched || (await isAsFetched(folder, record, path))
    if (isResult && (runs.has(job) ? isLeftOut : record.atMs > mergedAtMs)) open.add(path)
    if (record.writtenAs !== undefined && parted.has(job)) open.add(record.writtenAs)
    if (isResult && !isLeftOut && record.digest) results.push({ name: path, digest: record.digest })
    if (!isResult && unmergedRuns.has(job) && !record.isProvisional) edited.push({ name: path, job })
  }
  const readTimes = [...runs].flatMap((job) => {
    const atMs = journal.readTimeOf(job)
    return atMs === undefined ? [] : { job, atMs }
  })
  const provenance = { merged, readTimes, open: [...open], results, edited }
  if (!readTimes.some(({ job }) => unmergedRuns.has(job))) return provenance
  for (const path of await listUnsent(journal.directory, sent)) absent.add(path)
  return absent.size > ENTRIES_COUNT_MAX ? provenance : { ...provenance, absent: [...absent] }
}

/** Lists the highest paths in a folder that stay behind, apart from empty directories. */
async function listUnsent(root: string, sent: ReadonlySet<string>): Promise<string[]> {
  const [directories, unsent, slice] = [[''], [] as string[], new TimeSlice()]
  for (const above of directories) {
    for (const entry of ignoringErrors(() => readdirSync(join(root, above), { withFileTypes: true })) ?? []) {
      const path = above + entry.name
      if (sent.has(path)) {
        if (entry.isDirectory()) directories.push(`${path}/`)
      } else if (!entry.isDirectory() || !ignoringErrors(() => isEmpty(join(root, path)))) unsent.push(path)
    }
    if (slice.isOver) await slice.next()
  }
  return unsent
}

/** Returns whether a path still has what a job put there. */
export async function isAsFetched(folder: Destination, record: JournalRecord, path = record.name): Promise<boolean> {
  const local = folder.statsOf(path) && (await folder.inspect(path))
  return record.isRemoved ? local === undefined : local?.digest === (record.digest ?? '')
}
