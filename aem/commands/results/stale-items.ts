import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, matchesGlob, relative, resolve } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { earlierJobFor, submittedIdOf, type Each } from '../../protocol/index.ts'
import {
  Destination,
  download,
  Journal,
  listResults,
  type ListedEntry,
  type ResultSource,
} from '../../data/results/index.ts'
import type { Job } from '../../service/index.ts'
import { fetchItems, itemFileOf, listItems, shortId, showJob } from '../../client/index.ts'
import { rerunsOf } from '../runs.ts'
import { arrangeByItem } from './item-results.ts'
import { findPlan } from './plan.ts'
import { currentResultsOf } from './repeated-elements.ts'
import { filesText } from './report.ts'
import { resultSource } from './source.ts'

/** An array may be submitted before the jobs that it waits for have ended, and those can outdate its items. */

/** A result of a job whose files the array started with. */
interface Inherited extends ListedEntry {
  readonly source: ResultSource
  readonly jobId: string
}

/** Returns a `CONFLICT` if an array's dependencies have changed its items. Warns if it cannot tell. */
export async function staleItemsError(context: CommandContext, id: string): Promise<RoostError | undefined> {
  const name = shortId(id)
  try {
    const change = await findChange(context, await showJob(context, id))
    if (change === undefined) return undefined
    return new RoostError(
      'CONFLICT',
      `the items of job ${name} were listed at submission, but a job before it ${change}`,
      { hint: `fetch the results with \`roost get ${name}\`, and list the items again with \`roost rerun ${name}\`` },
    )
  } catch (thrown) {
    const { message } = asRoostError(thrown)
    context.output.progress(`cannot check whether earlier jobs changed the items of job ${name}: ${message}`, 'warning')
    return undefined
  }
}

async function findChange(context: CommandContext, job: Job): Promise<string | undefined> {
  const { each, stage } = job.description ?? {}
  if (!each || !stage?.results?.length || !(job.description?.after || job.description?.singleton)) return undefined
  if (job.startedAtMs === undefined) return undefined
  const directory = stage.directory ?? '/'
  const nameOf = (path: string): string => relative(directory, resolve(directory, path))
  const journal = new Journal(context.stateDir, directory)
  const { knownUntil = 0 } = (stage.snapshot && journal.uploadOf(stage.snapshot.sha256)) ?? {}
  const earlier = stage.results.map((reference) => earlierJobFor(reference))
  // The items were listed from the results that the folder had, and from what the user had done to those.
  const firstUnmerged = earlier.findIndex((id) => (journal.jobRecordOf(id)?.atMs ?? Infinity) > knownUntil)
  if (firstUnmerged < 0) return undefined
  const results: Inherited[] = []
  for (const jobId of earlier.slice(firstUnmerged)) {
    // A job that continues an earlier run starts with that run's files.
    if (rerunsOf(context, submittedIdOf(jobId)).includes(job.id)) continue
    const { plan } = await currentResultsOf(context, await findPlan(context, jobId))
    const own = resultSource(context, jobId)
    const written = await listResults(own, plan.units, { hashes: plan.isArray })
    if (written.failures[0]) throw written.failures[0].error
    const { listing = written, source = own } = (await arrangeByItem(context, plan, written, {})) ?? {}
    for (const listed of listing.entries) results.push({ ...listed, source, jobId })
  }
  const items = (await fetchItems(context, { id: job.id, job })) ?? []
  const file = itemFileOf(each)
  if (file === undefined) {
    const patterns = (each.files ?? []).map((pattern) => nameOf(pattern) + (pattern.endsWith('/') ? '/' : ''))
    return changeOfMatches(patterns, items.map(nameOf), results)
  }
  const last = results.findLast(({ entry }) => entry.name === nameOf(file))
  if (last?.entry.type !== 'file') return undefined
  // The user may have edited a list that was fetched before the submission.
  const record = journal.recordOf(last.entry.name)
  if (record && submittedIdOf(record.job) === submittedIdOf(last.jobId) && record.atMs <= knownUntil) return undefined
  return JSON.stringify(await itemsIn(last, each)) === JSON.stringify(items) ? undefined : `rewrote ${file}`
}

/** Describes how results, oldest first, change the matches of patterns. A pattern that ends in `/` matches directories. */
export function changeOfMatches(
  patterns: readonly string[],
  items: readonly string[],
  results: readonly Pick<ListedEntry, 'entry'>[],
): string | undefined {
  const [listed, current] = [new Set(items), new Set(items)]
  for (const { entry } of results) {
    if (entry.type === 'deleted') current.delete(entry.name)
    if (entry.type !== 'file' && entry.type !== 'link' && entry.type !== 'directory') continue
    const parts = entry.name.split('/')
    for (let count = 1; count <= parts.length; count++) {
      const path = parts.slice(0, count).join('/')
      const spelled = count < parts.length || entry.type === 'directory' ? `${path}/` : path
      const isMatch = (pattern: string): boolean => matchesGlob(pattern.endsWith('/') ? spelled : path, pattern)
      if (listed.has(path) || patterns.some(isMatch)) current.add(path)
    }
  }
  const created = [...current].filter((name) => !listed.has(name))
  const deleted = items.filter((name) => !current.has(name))
  const changes = Object.entries({ created, deleted }).filter(([, names]) => names.length > 0)
  return changes.map(([verb, names]) => `${verb} ${filesText(names.length, names)}`).join(' and ') || undefined
}

async function itemsIn(list: Inherited, each: Each): Promise<readonly string[]> {
  const directory = mkdtempSync(join(tmpdir(), 'roost-items-'))
  try {
    const destination = new Destination(directory, { policy: { decide: () => 'take' } })
    const { skipped } = await download(list.source, [list], destination)
    if (skipped[0]) throw new RoostError('TRANSFER_FAILED', skipped[0].reason)
    const source = each.lines !== undefined ? 'lines' : each.table !== undefined ? 'table' : 'commands'
    // A file that is empty or invalid has none of the items.
    const { items } = await listItems({ [source]: list.entry.name }, directory).catch(() => ({ items: [] }))
    return items
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
}
