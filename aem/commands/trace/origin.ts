import { basename, dirname, join, resolve } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { diskError, isWithin } from '../../data/disk/index.ts'
import { Destination, Journal, type Fetch } from '../../data/results/index.ts'
import {
  cellsOf,
  commandForItem,
  commandForRow,
  commandText,
  parseElementId,
  parseUnitId,
  submittedIdOf,
} from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { fetchItems, itemLabels, shortId } from '../../client/index.ts'
import { loadPlan } from '../launch/index.ts'
import { partialRerunsOf, runsCompletedBy } from '../runs.ts'
import { localFolderOf, omit } from './compare.ts'
import { changesOf, type FileVersions, type Pair } from './file-versions.ts'
import { FolderFiles } from './folder-files.ts'
import { pairInputs, type InputPairs } from './input-pairs.ts'
import { inputsOf, ITEMS_NAME, snapshotOf } from './run-files.ts'
import { machinesOf, ownRun } from './settings.ts'
import type { FileOrigin } from '../../service/index.ts'

/** Names the run that wrote a file, and lists those of its inputs that have changed since. Throws `RECORD_NOT_FOUND` if none did. */
export async function traceFile(context: CommandContext, file: string): Promise<FileOrigin> {
  const path = resolve(file)
  const { latest, earlier, isEdited } = await fetchesOf(context, path)
  const id = writerOf(latest)
  const omissions: string[] = []
  const job = await ownRun(context, id).catch((thrown: unknown) => {
    // This machine still knows what it sent and fetched.
    if (asRoostError(thrown).code !== 'JOB_NOT_FOUND') throw thrown
    return undefined
  })
  const directory = resolve((job && (await localFolderOf(context, job))) ?? latest.directory)
  const folder = new FolderFiles(context.stateDir, directory, context.signal)
  const paired = await (job ? inputsOf(context, job) : rememberedInputs(context, latest))
    .then((got) => pairInputs(context, { id, job, got }, folder, omissions))
    .catch(omit(omissions, 'inputs', id))
  const { stage, mounts } = job?.description ?? {}
  if (stage?.from?.length || mounts?.length)
    omissions.push(`job ${shortId(id)} also read from volumes, URLs or other jobs, which are not compared`)
  const changedInputs = paired ? await changedSince(context, id, paired, folder) : []
  const caveats = paired ? caveatsOf(job, paired) : []
  const isStale = isEdited || latest.record.isProvisional === true || changedInputs.length > 0
  return {
    path,
    job: id,
    ...(await (job ? describe(context, job) : rememberedRun(context, id))),
    directory,
    fetchedAs: join(latest.directory, latest.record.name),
    fetchedAtMs: latest.record.atMs,
    isEdited,
    isUnfinished: latest.record.isProvisional === true,
    changedInputs,
    isCurrent: isStale || omissions.length + caveats.length === 0 ? !isStale : undefined,
    earlier: earlier.map((one) => ({ job: writerOf(one), fetchedAtMs: one.record.atMs })),
    caveats,
    omissions,
  }
}

/** Finds the fetch that brought a file's contents, under whatever name, or else the last one under its name. */
async function fetchesOf(
  { stateDir }: CommandContext,
  path: string,
): Promise<{ latest: Fetch; earlier: Fetch[]; isEdited: boolean }> {
  const local = await Destination.forReading(dirname(path))
    .inspect(basename(path))
    .catch((thrown: unknown) => {
      throw diskError(thrown, `cannot read ${path}`, 'FILE_UNREADABLE')
    })
  if (!local?.digest)
    throw new RoostError('FILE_UNREADABLE', `${path} ${local ? 'is not a file' : 'does not exist'}`, {
      hint: 'name one file that a job wrote',
    })
  const journal = new Journal(stateDir, dirname(path))
  const named = journal.fetchesOf(
    ({ name }, directory) => join(directory, name) === join(journal.directory, basename(path)),
  )
  const isSame = ({ digest }: Fetch['record']): boolean => digest === local.digest
  // All empty files are alike.
  const same =
    named.find(({ record }) => isSame(record)) ?? (local.stats.size > 0 ? journal.fetchesOf(isSame)[0] : undefined)
  const latest = same ?? named[0]
  if (!latest)
    throw new RoostError('RECORD_NOT_FOUND', `${path} was not fetched from a job on this machine`, {
      hint: 'see what a job wrote with `roost get JOB --list`',
    })
  const others = Map.groupBy(named, writerOf)
  others.delete(writerOf(latest))
  return { latest, earlier: [...others.values()].map(([newest]) => newest!), isEdited: !same }
}

/** Returns the job or array element that wrote a file. */
function writerOf({ record: { job, unit = '' } }: Fetch): string {
  return parseUnitId(unit)?.jobId ?? job
}

/** Lists the inputs that differ now, unless they are as the job itself left them. Later results count only in a named input. */
async function changedSince(
  context: CommandContext,
  id: string,
  { pairs, named }: InputPairs,
  folder: FolderFiles,
): Promise<FileOrigin['changedInputs']> {
  const whole = submittedIdOf(id)
  const runs = new Set([...runsCompletedBy(context, whole), whole, ...partialRerunsOf(context, whole)])
  const files = Destination.forReading(folder.directory)
  const changed: FileOrigin['changedInputs'] = []
  const isOtherResult = ({ name, from }: Pair): boolean => {
    const stats = from || named.some((input) => isWithin(name, input)) ? undefined : files.statsOf(name)
    return (
      stats !== undefined && (folder.journal.recordOf(name) !== undefined || folder.journal.recognises(name, stats))
    )
  }
  for (const change of await changesOf(pairs.filter((pair) => pair.name !== ITEMS_NAME && !isOtherResult(pair)))) {
    const writer = await folder.writerOf(change.name)
    if (writer === undefined || !runs.has(writer)) changed.push({ ...change, writtenBy: writer })
  }
  return changed
}

/** Names what a job may have read beside the files that were compared. */
function caveatsOf(job: Job | undefined, { pairs, outwardLinks }: InputPairs): string[] {
  if (!job) return ['anything but its folder, because the grid no longer has the job']
  return [
    ...(pairs.length === 0 ? ['whatever it read on its machine, because it was sent no files'] : []),
    ...outwardLinks.map((link) => `the target of the link ${link}`),
    ...(job.description!.envFrom ? ['its environment'] : []),
  ]
}

async function describe(context: CommandContext, job: Job): Promise<Partial<FileOrigin>> {
  const { status, branch, commit, endedAtMs } = job
  const machines = await machinesOf(context, job)
  return { ...(await commandOf(context, job)), status, branch, commit, machines, endedAtMs }
}

/** Returns a job's command, with an element's item filled in. */
async function commandOf(context: CommandContext, job: Job): Promise<Pick<FileOrigin, 'command' | 'item'>> {
  const { run, each } = job.description!
  const index = parseElementId(job.id)?.element ?? 0
  // The command is still of use if the list of items has expired.
  const items = each && (await fetchItems(context, { id: submittedIdOf(job.id), job }).catch(() => undefined))
  const item = items?.[index - 1]
  if (!each || item === undefined) return { command: commandText(run) }
  const { columns, argumentsCount } = each
  const filled = columns
    ? commandForRow(run, { columns, cells: cellsOf(item, columns), index }, argumentsCount)
    : commandForItem(run, { item, index }, argumentsCount)
  return { command: commandText(filled.run), item: itemLabels([item], each)[0] }
}

async function rememberedRun(context: CommandContext, id: string): Promise<Partial<FileOrigin>> {
  const source = (await loadPlan()).recipeOf(context, submittedIdOf(id))?.source
  if (!source) return {}
  return {
    command: 'file' in source ? source.file : commandText(source.words.length === 1 ? source.words[0]! : source.words),
  }
}

async function rememberedInputs(context: CommandContext, { record, directory }: Fetch): Promise<FileVersions> {
  const { snapshot, after = [] } = new Journal(context.stateDir, directory).jobRecordOf(record.job) ?? {}
  if (snapshot === undefined || after.length > 0)
    throw new RoostError('JOB_NOT_FOUND', 'the grid no longer has the job')
  return snapshotOf(context, await (context.submitNode ?? context.node)(), snapshot)
}
