import { statSync } from 'node:fs'
import { resolve } from 'node:path'
import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import { sha256Of } from '../../data/folders/index.ts'
import { expandInputs, type LocalInput } from '../../data/folders/scan/index.ts'
import { linkDigest } from '../../data/results/index.ts'
import { EDITABLES_DIRECTORY } from '../../environment-files/index.ts'
import {
  eachField,
  ENVIRONMENT_ARCHIVE,
  readDescription,
  submittedIdOf,
  type JobDescription,
} from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { expandItems, fetchItems, itemFileOf, loadFolder, shortId, type InputSource } from '../../client/index.ts'
import { redirectedFiles, sourcesOf } from '../job-sources.ts'
import type { FileVersion, FileVersions, Pair } from './file-versions.ts'
import type { FolderFiles } from './folder-files.ts'
import { ITEMS_NAME } from './run-files.ts'

export interface SentRun {
  readonly id: string
  /** Absent if the grid no longer has it. */
  readonly job: Job | undefined
  /** The files that it got. */
  readonly got: FileVersions
}

export interface InputPairs {
  readonly pairs: readonly Pair[]
  /** The files and directories that the user has named as inputs. */
  readonly named: readonly string[]
  /** The links that are sent without their targets. */
  readonly outwardLinks: readonly string[]
}

/**
 * Pairs what a run got with what it would be sent now. The code that sends a job's files chooses the latter. An input
 * whose place on this machine is unknown adds to `omissions`.
 */
export async function pairInputs(
  context: CommandContext,
  { id, job, got }: SentRun,
  folder: FolderFiles,
  omissions: string[],
): Promise<InputPairs> {
  const description =
    (job?.description as JobDescription | undefined) ?? readDescription({ run: 'true', stage: { here: true } })
  const { stage } = description
  const sources = sourcesOf(context, id)
  const declared = stage.in.filter((name) => !isOfEnvironment(name))
  const isElsewhere = sources && stage.directory !== undefined && stage.directory !== sources.directory
  const pathOf = (file: string): string => resolve(isElsewhere ? sources.directory : folder.directory, file)
  const given = sources?.inputs ?? declared.map((name) => ({ name, file: name }))
  const named = given.flatMap((input) => matchesOf({ ...input, file: pathOf(input.file) }))
  const unlocated = declared.filter((name) =>
    sources
      ? got.has(name) && !given.some((input) => input.name === name)
      : matchesOf({ name, file: pathOf(name) }).length === 0,
  )
  for (const name of unlocated)
    omissions.push(`cannot compare the input ${name} of job ${shortId(id)}: it is not known where it came from`)

  const items = job ? await itemInputsOf(context, job, folder.directory) : []
  // The notes on what stays behind are for a submission.
  const { selectFolder } = await loadFolder()
  const { entries, outwardLinks } = await selectFolder(
    { ...context, output: { ...context.output, progress() {} } },
    {
      description,
      directory: folder.directory,
      inputs: [...named, ...items.filter(({ isItem }) => isItem)],
      fresh: sources?.fresh === true,
    },
  )
  const sent = new Map(entries.map((entry) => [entry.path, entry]))
  const printedTo = new Set([...redirectedFiles(), ...(sources?.printedTo ?? []).map(pathOf)])
  const pairs: Pair[] = []
  for (const name of new Set([...got.keys(), ...sent.keys()])) {
    const [from, entry] = [got.get(name), sent.get(name)]
    if (name === ITEMS_NAME || isOfEnvironment(name) || unlocated.some((input) => isWithin(name, input))) continue
    // A shell creates the file for a command's output before the command reads the folder.
    if (entry?.type === 'file' && printedTo.has(entry.file) && !from?.bytes) continue
    let to: FileVersion | undefined
    if (entry?.type === 'link') to = { content: linkDigest(entry.target) }
    else if (entry?.type === 'file') to = await folder.versionOf(name, from, entry.file)
    // An earlier job may supply a file that is not sent.
    else if (!job || (stage.results && folder.journal.recordOf(name))) to = await folder.versionOf(name, from)
    pairs.push({ name, from, to })
  }
  const list = items.find(({ bytes }) => bytes)?.bytes
  if (list)
    pairs.push({ name: ITEMS_NAME, from: got.get(ITEMS_NAME), to: { content: sha256Of(list), bytes: list.length } })
  return { pairs, named: named.map(({ name }) => name), outwardLinks }
}

/** Recognises what a submission packs for `env-from`, which has no counterpart in the folder. */
function isOfEnvironment(name: string): boolean {
  return name === ENVIRONMENT_ARCHIVE || isWithin(name, EDITABLES_DIRECTORY)
}

/** Like `expandInputs`, but an input that is gone has no matches. */
function matchesOf(input: LocalInput): LocalInput[] {
  try {
    return expandInputs([input])
  } catch (thrown) {
    if (asRoostError(thrown).code === 'FILE_UNREADABLE') return []
    throw thrown
  }
}

/** Returns the list of a sweep's items as it would be now, and the files that they name. */
async function itemInputsOf(context: CommandContext, job: Job, directory: string): Promise<readonly InputSource[]> {
  if (!job.description?.each) return []
  const { columns, argumentsCount: _count, ownInput: _own, ...source } = job.description.each
  const raw = { each: eachField(source) }
  const file = itemFileOf(source)
  const isStream = file === '-' || file?.startsWith('/dev/')
  if (file === undefined || (!isStream && statSync(resolve(directory, file), { throwIfNoEntry: false })?.isFile())) {
    // If there are no items left, the files show why.
    const current = await expandItems(raw, directory).catch(() => undefined)
    if (current) return current.inputs
  }
  const items = (await fetchItems(context, { id: submittedIdOf(job.id), job })) ?? []
  return (await expandItems(raw, directory, { items, columns })).inputs
}
