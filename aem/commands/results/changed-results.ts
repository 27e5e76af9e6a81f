import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { earlierJobFor, readDescription, submittedIdOf, type JobFields } from '../../protocol/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import { Destination, Journal, listResults, staysInside, type ResultEntry } from '../../data/results/index.ts'
import { selectFiles } from '../../data/folders/scan/index.ts'
import { shortId, type Submittable } from '../../client/index.ts'
import { findPlan } from './plan.ts'
import { currentResultsOf } from './repeated-elements.ts'
import { filesText } from './report.ts'
import { resultSource } from './source.ts'

/** Covers the precision that a modification time loses when it is set. */
const MTIME_TOLERANCE_MS = 1

/** An entry of `stage.results` whose job may have results in the folder. */
interface Fetched {
  readonly reference: string
  readonly id: string
  readonly hasEnded: boolean
  /** Whether the journal says that all of its results were fetched. */
  readonly isWhole: boolean
  /** Undefined if the grid cannot list them. */
  readonly entries: readonly ResultEntry[] | undefined
}

/**
 * Removes the jobs from `stage.results` whose results would undo what the user has done to them since they were fetched.
 * The new job gets their files with the folder instead. Other jobs stay listed, because their results can include files
 * that are never fetched or sent, and because the worker compares them to find parallel writes. `pipeline` has the jobs
 * that are being submitted with this one. Throws `CONFLICT` if a job with changed results was fetched only in part.
 */
export async function withoutChangedResults(
  context: CommandContext,
  job: Submittable,
  pipeline: readonly string[] = [],
): Promise<Submittable> {
  const { stage, overlay } = readDescription(job.raw)
  if (!stage.here || !stage.results || stage.snapshot || overlay) return job
  const journal = new Journal(context.stateDir, stage.directory ?? job.directory ?? '.')
  const candidates = stage.results.filter((reference) => !pipeline.includes(submittedIdOf(reference)))
  const changed = findChanged(journal, await listFetched(context, journal, candidates))
  if (changed.size === 0) return job
  for (const [{ id }, names] of changed) {
    const reason = names.length > 0 ? `${filesText(names.length, names)} changed here` : 'the grid cannot list them'
    context.output.progress(`using the results of job ${shortId(id)} as they are in this folder, because ${reason}`)
  }
  await warnOfUnsent(context, job, journal, [...changed.keys()])
  const removed = new Set([...changed.keys()].map(({ reference }) => reference))
  const raw = job.raw as JobFields
  // Even an empty list stays, so that `rerun --same` does not work it out again.
  const results = stage.results.filter((reference) => !removed.has(reference))
  return { ...job, raw: { ...raw, stage: { ...(raw['stage'] as JobFields), results } } }
}

async function listFetched(
  context: CommandContext,
  journal: Journal,
  references: readonly string[],
): Promise<Fetched[]> {
  const known = journal.submittedJobs()
  const fetched: Fetched[] = []
  const first = references.findIndex((reference) => known.has(submittedIdOf(reference)))
  // A later job that only deleted files has no record, but explains why they are gone.
  for (const reference of first < 0 ? [] : references.slice(first)) {
    const id = earlierJobFor(reference)
    const isWhole = journal.hasFetched(id) || journal.hasFetched(submittedIdOf(id))
    const plan = await findPlan(context, id).catch((thrown: unknown) => {
      if (asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
    })
    const units = plan && (await currentResultsOf(context, plan)).plan.units
    const listing = units && (await listResults(resultSource(context, id), units, {}))
    const entries = listing?.failures.length === 0 ? listing.entries.map(({ entry }) => entry) : undefined
    if (entries || isWhole) fetched.push({ reference, id, hasEnded: plan?.hasEnded ?? true, isWhole, entries })
  }
  return fetched
}

/** Returns the jobs that must give way to the folder, each with the names that it would restore. */
function findChanged(journal: Journal, jobs: readonly Fetched[]): Map<Fetched, string[]> {
  const folder = new Destination(journal.directory, { policy: { decide: () => 'keep' } })
  const newestMs = new Map<string, number>()
  for (const entry of jobs.flatMap(({ entries = [] }) => entries))
    if (entry.type === 'file') newestMs.set(entry.name, Math.max(entry.mtimeMs, newestMs.get(entry.name) ?? 0))
  const wouldUndoChange = ({ name, type }: ResultEntry): boolean => {
    const stats = folder.statsOf(name)
    if (!stats || stats.isDirectory() !== (type === 'directory')) return true
    if (type === 'directory' || journal.isUntouched(name, stats)) return false
    // The worker keeps a file that is newer than every result.
    return type === 'link' || !stats.isFile() || stats.mtimeMs <= newestMs.get(name)! + MTIME_TOLERANCE_MS
  }
  const changed = new Map<Fetched, string[]>()
  const deletedLater = new Set<string>()
  for (const job of jobs.toReversed()) {
    const { id, entries, isWhole, hasEnded } = job
    const wasFetched = ({ name, type }: ResultEntry): boolean => {
      const record = journal.recordOf(type === 'directory' ? `${name}/` : name)
      return (
        isWhole || (record !== undefined && !record.isProvisional && submittedIdOf(record.job) === submittedIdOf(id))
      )
    }
    const fetchable = entries?.filter(isFetchable) ?? []
    const undone = fetchable.filter((one) => wasFetched(one) && !deletedLater.has(one.name) && wouldUndoChange(one))
    const names = [...new Set(undone.map(({ name }) => name))]
    if (entries && names.length === 0) {
      for (const { type, name } of entries) if (hasEnded && type === 'deleted') deletedLater.add(name)
      continue
    }
    if (!hasEnded || !fetchable.every((one) => one.type === 'directory' || wasFetched(one)))
      throw new RoostError(
        'CONFLICT',
        `${filesText(names.length, names)} of job ${shortId(id)} changed here, but its other results are not in this folder`,
        {
          hint: `when it has ended, fetch them with \`roost get ${shortId(id)}\` and repeat your changes, or leave out the dependency`,
        },
      )
    changed.set(job, names)
  }
  return changed
}

function isFetchable(entry: ResultEntry): boolean {
  return entry.type === 'link' ? staysInside(entry) : entry.type === 'file' || entry.type === 'directory'
}

/** Names the results that the worker would have applied, but that do not travel with the folder. */
async function warnOfUnsent(
  { output, signal }: CommandContext,
  job: Submittable,
  journal: Journal,
  changed: readonly Fetched[],
): Promise<void> {
  const earlier = job.fresh ? undefined : journal
  const { ignored, credentials } = await selectFiles([{ name: '.', file: journal.directory }], {
    earlier,
    signal,
    isCleared: () => true,
  })
  const isNamed = (path: string): boolean => job.inputs.some(({ name }) => isWithin(path, name))
  const unsent = new Set(
    [...ignored, ...credentials].map((path) => path.replace(/\/$/, '')).filter((path) => !isNamed(path)),
  )
  for (const { id, entries = [] } of changed) {
    const names = new Set<string>()
    for (const entry of entries.filter(({ type }) => type === 'file' || type === 'link')) {
      const paths = entry.name.split('/').map((_, at, parts) => parts.slice(0, at + 1).join('/'))
      const top = paths.find((path) => unsent.has(path))
      if (top !== undefined || !isFetchable(entry)) names.add(top ?? entry.name)
    }
    if (names.size > 0)
      output.progress(
        `the job will not see ${filesText(names.size, [...names])} of job ${shortId(id)}, which the folder ignores or lacks; add --in PATH, or rerun that job`,
        'warning',
      )
  }
}
