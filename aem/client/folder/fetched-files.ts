import { mkdtempSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Output } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import { PROVENANCE_NAME } from '../../data/folders/index.ts'
import { localFile, type Selection } from '../../data/folders/scan/index.ts'
import { isAsFetched, provenanceOf, type Provenance } from '../../data/merge/index.ts'
import { Destination, type Journal } from '../../data/results/index.ts'
import { earlierJobFor, submittedIdOf, type JobDescription } from '../../protocol/index.ts'
import { shortId } from '../format.ts'
import { fetchItemDirectories } from '../item-directories.ts'
import type { FolderContext } from './folder-job.ts'

/** What the results in a folder mean for the next job that is sent from it. */

const NAMES_COUNT_MAX = 5

interface UnfinishedOptions {
  readonly output: Output | undefined
  /** The paths that the user has asked to send. */
  readonly named: ReadonlySet<string>
  /** The job's `stage.results`. */
  readonly parents: readonly string[]
}

/**
 * Leaves out the files that were fetched from a running job, which may be half written. Throws `CONFLICT` for one of the user's
 * own, without which the folder would be incomplete, unless the new job waits for its final state.
 */
export async function withoutUnfinished(
  selection: Selection,
  journal: Journal,
  { output, named, parents }: UnfinishedOptions,
): Promise<Selection> {
  const folder = Destination.forReading(journal.directory)
  const awaited = new Set(parents.map(submittedIdOf))
  const unfinished = new Set<string>()
  const notes = new Map<string, string[]>()
  for (const { path, type } of journal.hasProvisionalRecords ? selection.entries : []) {
    const record = type === 'directory' || named.has(path) ? undefined : journal.recordOf(path)
    if (!record?.isProvisional || !(await isAsFetched(folder, record, path))) continue
    const job = shortId(record.job)
    const isAwaited = awaited.has(submittedIdOf(record.job))
    if (record.isGenerated) unfinished.add(path)
    if (isAwaited) continue
    if (!record.isGenerated)
      throw new RoostError('CONFLICT', `${path} was fetched while job ${job} ran, and may be half written`, {
        hint: `fetch its final state with \`roost get ${job}\`, or send it as it is with --in ${path}`,
      })
    if (!notes.has(job)) notes.set(job, [])
    notes.get(job)!.push(path)
  }
  for (const [job, paths] of notes) {
    const more = paths.length > NAMES_COUNT_MAX ? ` and ${paths.length - NAMES_COUNT_MAX} more` : ''
    output?.progress(
      `not sent (fetched while job ${job} ran): ${paths.slice(0, NAMES_COUNT_MAX).join(', ')}${more}; fetch the final state with \`roost get ${job}\`, or add --in PATH`,
      'warning',
    )
  }
  if (unfinished.size === 0) return selection
  const isSent = ({ path }: { readonly path: string }): boolean => !unfinished.has(path)
  return { ...selection, entries: selection.entries.filter(isSent), results: selection.results.filter(isSent) }
}

async function itemsOf(context: FolderContext, references: readonly string[]): Promise<Pick<Provenance, 'items'>> {
  const items: NonNullable<Provenance['items']>[number][] = []
  for (const job of new Set(references.map((reference) => submittedIdOf(earlierJobFor(reference))))) {
    const directories = await fetchItemDirectories(context, job).catch((thrown: unknown) => {
      // The folder stands in for a job that the grid has forgotten.
      if (asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
    })
    if (directories) items.push({ job, directories })
  }
  return items.length > 0 ? { items } : {}
}

/** Writes the folder's provenance to a temporary file, if the job starts from earlier ones. */
export async function writeProvenance(
  context: FolderContext,
  journal: Journal,
  { stage, overlay }: JobDescription,
  { entries }: Selection,
): Promise<(Disposable & { readonly entry: Selection['entries'][number] }) | undefined> {
  if (!stage.results?.length || overlay) return undefined
  const provenance: Provenance = {
    ...(await provenanceOf(journal, stage.results, new Set(entries.map(({ path }) => path)))),
    ...(await itemsOf(context, stage.results)),
  }
  if (Object.values(provenance).every((list) => !list?.length)) return undefined
  const directory = mkdtempSync(join(tmpdir(), 'roost-provenance-'))
  const file = join(directory, PROVENANCE_NAME)
  writeFileSync(file, JSON.stringify(provenance))
  // The same folder must give the same snapshot.
  utimesSync(file, 0, 0)
  return {
    entry: localFile(PROVENANCE_NAME, file, statSync(file)),
    [Symbol.dispose]: () => rmSync(directory, { recursive: true, force: true }),
  }
}
