import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { mainFileOf } from '../../../overlay/index.ts'
import type { Output } from '../../../overlay/contract/index.ts'
import { parentOf } from '../../data/folders/index.ts'
import { localFile, repositoryOf, type Selection } from '../../data/folders/scan/index.ts'
import { isAsFetched } from '../../data/merge/index.ts'
import { Destination, type Journal, type JournalRecord } from '../../data/results/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import { shortId } from '../format.ts'

type Entry = Selection['entries'][number]

interface UndoOptions {
  readonly output: Output | undefined
  /** The paths that the user has asked to send. */
  readonly named: ReadonlySet<string>
  /** The runs that the job repeats, and does not continue. */
  readonly runs: readonly string[]
}

/**
 * Gives a rerun the folder as it would be if the earlier runs had not been fetched, apart from the user's edits. What they
 * created stays behind, and what they changed is sent in its previous version. If one of those is gone, nothing is undone,
 * because a run may have moved data from one file to another.
 */
export async function withoutReplacedRuns(
  selection: Selection,
  journal: Journal,
  { output, named, runs }: UndoOptions,
): Promise<Selection> {
  if (runs.length === 0) return selection
  const folder = Destination.forReading(journal.directory)
  const isNamed = (path: string): boolean => path !== '' && (named.has(path) || isNamed(parentOf(path)))
  const records = journal.pathRecords().filter(({ job, name }) => runs.includes(submittedIdOf(job)) && !isNamed(name))
  const byName = new Map(records.map((record) => [record.name, record]))
  const repository = repositoryOf(journal.directory)
  // A result that the user has added to Git is theirs.
  const isUntouched = async (record: JournalRecord): Promise<boolean> =>
    (await isAsFetched(folder, record)) && !(await repository.isStaged(join(journal.directory, record.name)))
  const results = new Map<string, JournalRecord>()
  const edited = new Set<string>()
  for (const { path, type } of selection.entries) {
    const record = byName.get(path)
    if (record?.digest && (await isUntouched(record))) results.set(path, record)
    else if (type !== 'directory') edited.add(mainFileOf(path))
  }
  const previous = new Map<string, Entry | undefined>()
  let lost = records.find(({ name, isRemoved, wasInput }) => isRemoved && wasInput && !folder.statsOf(name))
  for (const [path, record] of results) {
    const { before } = record
    // An edit to one file of a database is an edit to all.
    if (before === 'same' || edited.has(mainFileOf(path))) continue
    const stats = typeof before === 'object' ? lstatSync(before.path, { throwIfNoEntry: false }) : undefined
    if (before === 'absent') previous.set(path, undefined)
    else if (before && stats?.isFile()) previous.set(path, localFile(path, before.path, stats))
    else lost ??= record
  }
  if (lost) {
    const job = shortId(lost.job)
    output?.progress(
      `starting from the results of job ${job}, because ${lost.name} cannot be sent as it was before; --same uses the original files`,
      'warning',
    )
    return selection
  }
  const undone = [...previous].flatMap(([path, entry]) => (entry ? [] : path))
  const [needed, entries] = [new Set<string>(), [] as Entry[]]
  for (const entry of selection.entries.toReversed()) {
    const { path, type } = entry
    const isCreated = type === 'directory' && byName.has(`${path}/`) && !needed.has(path) && !named.has(path)
    if (isCreated) undone.push(`${path}/`)
    const version = previous.has(path) ? previous.get(path) : entry
    if (!version || isCreated) continue
    entries.push(version)
    needed.add(parentOf(path))
  }
  if (previous.size > 0)
    output?.progress('starting without the results of the earlier runs, except those that you have edited')
  const sent = new Set(entries)
  return { ...selection, entries: entries.reverse(), results: selection.results.filter((one) => sent.has(one)), undone }
}
