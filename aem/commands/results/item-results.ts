import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { asRoostError, mainFileOf, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { parentOf } from '../../data/folders/index.ts'
import { ItemLayout, itemOf } from '../../data/merge/index.ts'
import {
  Destination,
  elementOf,
  listResults,
  type Journal,
  type ListedEntry,
  type Listing,
  type ResultSource,
  type Selection,
} from '../../data/results/index.ts'
import { parseElementId, submittedIdOf } from '../../protocol/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { fetchItemDirectories, findJob, shortId } from '../../client/index.ts'
import { partialRerunsOf, runsCompletedBy } from '../runs.ts'
import { findPlan, missingUnitsError } from './plan.ts'
import { currentResultsOf } from './repeated-elements.ts'
import { someOf } from './report.ts'
import { resultSource } from './source.ts'

const OPEN_TO_ALL = 0o055

/** The results of an array, some or all of which go to a directory for each item. */
export interface ItemResults {
  readonly layout: ItemLayout
  /** The results under their own names, and under the new ones. */
  readonly written: Listing
  readonly listing: Listing
  readonly source: ResultSource
}

interface Arranging {
  readonly to?: string
  readonly selection?: Selection | undefined
  /** Called for another run of the array that cannot be listed, so that a clash with it goes unnoticed. Default: throw. */
  readonly onUnlisted?: (error: RoostError) => void
}

/** Arranges the results of an array or an element for one tree. Returns undefined if they all keep their names. */
export async function arrangeByItem(
  context: CommandContext,
  plan: ResultPlan,
  written: Listing,
  { to, ...options }: Arranging,
): Promise<ItemResults | undefined> {
  if (!plan.isArray && !parseElementId(plan.id)) return undefined
  // Results can outlive the job's log, which has its labels and items.
  const hasLog = plan.missingCount === undefined
  const layout =
    ItemLayout.requestedBy(hasLog ? (await findJob(context, plan.id)).labels : {}) ??
    (plan.isArray && (await ItemLayout.neededBy([written.entries, ...(await listOtherRuns(context, plan, options))])))
  if (!layout) return undefined
  const items = await fetchItemDirectories(context, plan.id).catch((thrown: unknown) => {
    const text = `the directories have numbers, because the items of job ${shortId(plan.id)} cannot be read`
    context.output.progress(`${text}: ${asRoostError(thrown).message}`, 'warning')
    return undefined
  })
  const entries = (to === undefined ? written.entries : withPrivateParents(written, layout, to)).flatMap((listed) =>
    layout.place(listed.entry, itemOf(listed.unit.unitId, items)).map((entry) => ({ ...listed, entry })),
  )
  return {
    layout,
    written,
    listing: { ...written, entries },
    source: layout.apply(resultSource(context, plan.id), items),
  }
}

/** Adds the folder's private directories that results leave, so that their counterparts are private too. */
function withPrivateParents({ entries }: Listing, layout: ItemLayout, to: string): ListedEntry[] {
  const [folder, seen] = [Destination.forReading(to), new Set<string>()]
  return entries.flatMap((listed) => {
    const { entry, unit } = listed
    const parents: ListedEntry[] = []
    for (let name = layout.moves(entry.name) ? parentOf(entry.name) : ''; name !== ''; name = parentOf(name)) {
      const stats = seen.has(`${unit.unitId}/${name}`) ? undefined : folder.statsOf(name)
      seen.add(`${unit.unitId}/${name}`)
      if (stats?.isDirectory() && (stats.mode & OPEN_TO_ALL) !== OPEN_TO_ALL)
        parents.unshift({ ...listed, entry: { type: 'directory', name, mode: stats.mode & 0o777 } })
    }
    return [...parents, listed]
  })
}

async function listOtherRuns(
  context: CommandContext,
  { id }: ResultPlan,
  { selection, onUnlisted }: Arranging,
): Promise<Listing['entries'][]> {
  const lists: Listing['entries'][] = []
  for (const other of [...runsCompletedBy(context, id), ...partialRerunsOf(context, id)])
    try {
      const { plan } = await currentResultsOf(context, await findPlan(context, other))
      const { entries, failures } = await listResults(resultSource(context, other), plan.units, {
        ...selection,
        hashes: true,
      })
      lists.push(entries)
      const failure = failures[0]?.error ?? missingUnitsError(plan)
      if (failure) throw failure
    } catch (thrown) {
      const { code, message, hint } = asRoostError(thrown)
      const text = `cannot tell which results of job ${shortId(id)} belong in item directories, because its run ${shortId(other)} cannot be listed: ${message}`
      const error = new RoostError(code, text, { cause: thrown, ...(hint !== undefined && { hint }) })
      if (!onUnlisted) throw error
      onUnlisted(error)
    }
  return lists
}

/** Returns the notes to print before the merge. A clash is news only the first time, or if the folder has such a file. */
export function notesOn({ layout, written, listing }: ItemResults, journal: Journal): string[] {
  const isNews = ({ entry: { type, name, writtenAs } }: Listing['entries'][number]): boolean =>
    type === 'file' &&
    writtenAs !== undefined &&
    (!journal.recordOf(name) || existsSync(join(journal.directory, writtenAs)))
  const deleted = written.entries.flatMap(({ entry: { type, name, base } }) =>
    type === 'deleted' && base && mainFileOf(name) === name && layout.moves(name) ? name : [],
  )
  const notes: string[] = []
  if (layout.roots && listing.entries.some(isNews))
    notes.push(`several elements wrote ${someOf([...layout.roots])}; each version is in ${layout.directory}/ITEM/`)
  if (deleted.length > 0)
    notes.push(`kept ${someOf([...new Set(deleted)])}, which elements deleted in their own copies`)
  return notes
}

/** Describes the files of the user's to which several elements added, since they were meant to be one. Call it after the merge. */
export async function listAppended({ layout, written, listing }: ItemResults, folder: Destination): Promise<string[]> {
  const grown = Map.groupBy(
    written.entries.filter(({ entry }) => entry.type === 'file' && entry.bytes > (entry.base?.bytes || Infinity)),
    ({ entry }) => entry.name,
  )
  const clashes: string[] = []
  for (const { entry, unit } of layout.roots ? listing.entries : []) {
    const [first, ...others] = grown.get(entry.writtenAs ?? '') ?? []
    if (first?.unit !== unit || others.every((other) => elementOf(other.unit.unitId) === elementOf(unit.unitId)))
      continue
    const { name, base } = first.entry
    if ((await folder.startOf(entry.name, base!)) === base!.content)
      clashes.push(
        `several elements added to ${name}, which is unchanged here; their copies are in ${layout.directory}/ITEM/`,
      )
  }
  return clashes
}

/** Lists the earlier runs of an array that were fetched before a partial rerun made their files clash. */
export function runsToRearrange(context: CommandContext, id: string, layout: ItemLayout, journal: Journal): string[] {
  const misplaced = journal
    .fileRecords()
    .filter(({ name, writtenAs }) => !writtenAs && layout.moves(name) && existsSync(join(journal.directory, name)))
  const runs = new Set(misplaced.map(({ job }) => submittedIdOf(job)))
  return runsCompletedBy(context, id).filter((run) => runs.has(run))
}
