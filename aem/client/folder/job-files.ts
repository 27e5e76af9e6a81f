import { createHash } from 'node:crypto'
import { lstatSync } from 'node:fs'
import { join } from 'node:path'
import { isWithin } from '../../data/disk/index.ts'
import { diskPath, parentOf, PROVENANCE_NAME, type Entry } from '../../data/folders/index.ts'
import {
  expandInputs,
  HashCache,
  selectFiles,
  settleDirectories,
  type EarlierResults,
  type LocalInput,
  type Selection,
  type SelectOptions,
  type SettledSelection,
} from '../../data/folders/scan/index.ts'
import { Journal } from '../../data/results/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import type { FolderContext, FolderJob } from './folder-job.ts'
import { withoutUnfinished } from './fetched-files.ts'
import { withoutReplacedRuns } from './replaced-runs.ts'

type SelectingContext = Pick<FolderContext, 'stateDir' | 'output' | 'signal'>

/** What decides which files a job gets. */
type JobFiles = Pick<FolderJob, 'description' | 'directory' | 'inputs' | 'fresh' | 'replaces'> &
  Partial<Pick<FolderJob, 'sentResults'>>

/** Lists what a job would be sent, without hashing any file. */
export function selectFolder(context: SelectingContext, job: JobFiles): Promise<SettledSelection> {
  const inputs = inputsOf(job)
  return selectJobFiles(context, job, inputs, { cache: HashCache.forInputs(inputs), journal: journalOf(context, job) })
}

export function inputsOf({ description, directory, inputs }: JobFiles): LocalInput[] {
  return expandInputs(description.stage.here ? [{ name: '.', file: directory }, ...inputs] : inputs)
}

/** Opens the record of the results in a job's folder, if it has one. */
export function journalOf({ stateDir }: SelectingContext, { description, directory }: JobFiles): Journal | undefined {
  return description.stage.here ? new Journal(stateDir, directory) : undefined
}

/** Lists a job's inputs. In its folder, that includes what earlier jobs wrote, even if Git ignores it. */
export async function selectJobFiles(
  context: SelectingContext,
  job: JobFiles,
  inputs: readonly LocalInput[],
  { cache, journal }: { readonly cache: HashCache; readonly journal: Journal | undefined },
  onProgress: (entriesCount: number) => void = () => {},
): Promise<SettledSelection> {
  const options: SelectOptions = { signal: context.signal, onProgress, isCleared: (file) => cache.knows(file) }
  const selection = await (journal
    ? selectWithResults(context, job, inputs, journal, options)
    : selectFiles(inputs, options))
  return settleDirectories(selection, {
    folder: job.directory,
    named: new Set(inputs.map(({ name }) => name)),
    reserved: reservedPathsOf(job),
    isResult: (path, stats) => journal?.includes(path, stats) ?? false,
    isCreated: (path) => journal?.recordOf(`${path}/`) !== undefined,
  })
}

async function selectWithResults(
  { output }: SelectingContext,
  job: JobFiles,
  inputs: readonly LocalInput[],
  journal: Journal,
  options: SelectOptions,
): Promise<Selection> {
  const { stage } = job.description
  const [named, reserved] = [new Set([...stage.in, ...inputs.map(({ name }) => name)]), reservedPathsOf(job)]
  const isTaken = (path: string): boolean => named.has(path) || reserved.some((other) => isWithin(path, other))
  const earlier: EarlierResults = {
    includes: (path, stats) => !job.fresh && !isTaken(path) && journal.includes(path, stats),
    isUntouched: (path, stats) => journal.isUntouched(path, stats),
    isSetAside: (path) => journal.isSetAside(path),
    laterTimesOf: (path, stats) => journal.laterTimesOf(path, stats),
  }
  const selected = await selectFiles(inputs, { ...options, earlier })
  const parents = stage.results ?? []
  const runs = (job.replaces ?? []).filter((run) => !parents.some((parent) => submittedIdOf(parent) === run))
  const finished = await withoutUnfinished(selected, journal, { output, named, parents })
  const selection = await withoutReplacedRuns(finished, journal, { output, named, runs })
  for (const { path } of selection.results) job.sentResults?.add(path)
  const isResult = ({ type, path }: Selection['entries'][number]): boolean =>
    type === 'file' && !isTaken(path) && journal.recordOf(path) !== undefined
  const [first, ...others] = job.fresh ? selection.entries.filter(isResult) : []
  if (first)
    output?.progress(
      `--fresh still sends the results of earlier jobs that Git does not ignore: ${first.path}${others.length > 0 ? ` and ${others.length} more` : ''}; to start without them, delete them or list them in .roostignore`,
      'warning',
    )
  return selection
}

/**
 * Hashes the names, modes and contents of a job's files, for its idempotency key. Times and the untouched results in its
 * folder are left out, because they change between a submission and its retry. Results that it names as inputs count.
 */
export function contentDigestOf(job: FolderJob, entries: readonly Entry[], journal: Journal | undefined): string {
  const named = new Set(job.inputs.map(({ name }) => name))
  const isNamed = (path: string): boolean => path !== '' && (named.has(path) || isNamed(parentOf(path)))
  const isResult = (path: string): boolean => {
    if (!journal || isNamed(path)) return false
    const stats = lstatSync(diskPath(join(job.directory, path)), { throwIfNoEntry: false })
    return stats !== undefined && journal.recognises(path, stats)
  }
  const digest = createHash('sha256')
  for (const entry of entries.toSorted((one, other) => (one.path < other.path ? -1 : 1)))
    if (entry.type !== 'directory' && entry.path !== PROVENANCE_NAME && !isResult(entry.path))
      digest.update(JSON.stringify([entry.path, entry.mode, entry.type === 'file' ? entry.chunks : entry.target]))
  return digest.digest('hex')
}

/** Returns the paths that a job's downloads and mounts will take. */
function reservedPathsOf({ description: { stage, mounts = [] } }: JobFiles): string[] {
  return [...(stage.from ?? []).map(({ name }) => name), ...mounts.map(({ directory }) => directory)]
}
