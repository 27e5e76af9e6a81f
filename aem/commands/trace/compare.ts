import { resolve } from 'node:path'
import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { sha256Of } from '../../data/folders/index.ts'
import { submittedIdOf } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import { loadFolder, shortId } from '../../client/index.ts'
import { sourcesOf } from '../job-sources.ts'
import { loadResultFiles } from '../results/index.ts'
import { changeOf, changesOf, type FileVersion, type FileVersions, type Pair } from './file-versions.ts'
import { FolderFiles } from './folder-files.ts'
import { pairInputs } from './input-pairs.ts'
import { inputsOf, resultsOf, stdoutOf } from './run-files.ts'
import { checkoutSettings, ownRun, scriptTextOf, settingChanges, settingsOf, variablesOf } from './settings.ts'
import type { Comparison } from '../../service/index.ts'

export interface CompareOptions {
  /** Adds the changed lines of text files. */
  readonly patch?: boolean | undefined
}

/** Compares two of the user's runs. */
export async function compareRuns(
  context: CommandContext,
  names: readonly [string, string],
  { patch }: CompareOptions = {},
): Promise<Comparison> {
  const omissions: string[] = []
  const describe = async (name: string) => {
    const job = await ownRun(context, name)
    const [settings, inputs, results, stdout] = await Promise.all([
      settingsOf(context, job),
      inputsOf(context, job).catch(omit(omissions, 'inputs', job.id)),
      resultsOf(context, job.id).catch(omit(omissions, 'results', job.id)),
      stdoutOf(context, job).catch(omit(omissions, 'output', job.id)),
    ])
    const script = scriptTextOf(job)
    if (script !== undefined) inputs?.set('(script)', versionOfText(script))
    // A file that only the other run wrote is as this one got it.
    const left = (path: string): FileVersion | undefined => (results?.has(path) ? results : inputs)?.get(path)
    return { job, settings, inputs, results, stdout, left }
  }
  const [from, to] = await Promise.all([describe(names[0]), describe(names[1])])
  const inputs = namesIn(from.inputs, to.inputs).map((name) => ({
    name,
    from: from.inputs!.get(name),
    to: to.inputs!.get(name),
  }))
  const results = namesIn(from.results, to.results).map((name) => ({ name, from: from.left(name), to: to.left(name) }))
  if (from.stdout && to.stdout) results.push({ name: '(stdout)', from: from.stdout, to: to.stdout })
  return {
    from: { id: from.job.id },
    to: { id: to.job.id },
    settings: settingChanges(from.settings, to.settings),
    variables: settingChanges(variablesOf(from.job), variablesOf(to.job)),
    inputs: await changesOf(inputs, patch, omissions),
    results: await changesOf(results, patch, omissions),
    omissions: omissions.sort(),
  }
}

/** Compares a run with a folder as it is now. Default: the one that it was sent from if that is here, or else the current one. */
export async function compareWithFolder(
  context: CommandContext,
  name: string,
  { patch, directory: given }: CompareOptions & { readonly directory?: string | undefined } = {},
): Promise<Comparison> {
  const job = await ownRun(context, name)
  const directory = resolve(given ?? (await localFolderOf(context, job)) ?? '.')
  const folder = new FolderFiles(context.stateDir, directory, context.signal)
  const omissions: string[] = []
  const isProject = Boolean(job.description!.stage.here)
  const [got, left, checkout] = await Promise.all([
    inputsOf(context, job).catch(omit(omissions, 'inputs', job.id)),
    resultsOf(context, job.id).catch(omit(omissions, 'results', job.id)),
    isProject ? (await loadFolder()).checkoutOf(directory) : {},
  ])
  const results: Pair[] = []
  for (const [path, from] of left ?? []) results.push({ name: path, from, to: await folder.versionOf(path, from) })
  const asLeft = new Set(results.flatMap(({ name: path, from, to }) => (changeOf(from, to) ? [] : path)))
  const paired =
    got &&
    (await pairInputs(context, { id: job.id, job, got }, folder, omissions).catch(omit(omissions, 'inputs', job.id)))
  const inputs: Pair[] = []
  for (const pair of paired?.pairs ?? []) {
    const { name: path, from, to } = pair
    if (!changeOf(from, to) || asLeft.has(path) || (!from && left?.has(path))) continue
    // A fetch also updates the copies of a result in its item's directory.
    if (left?.has(path) || (await folder.writerOf(path)) !== submittedIdOf(job.id)) inputs.push(pair)
  }
  return {
    from: { id: job.id },
    to: { directory },
    settings: settingChanges(new Map(checkoutSettings(job)), new Map(checkoutSettings(checkout))),
    variables: [],
    inputs: await changesOf(inputs, patch, omissions),
    results: await changesOf(results, patch, omissions),
    omissions: omissions.sort(),
  }
}

/** Like `localFolderOf`, for a job's name. */
export async function findFolder(context: CommandContext, name: string): Promise<string | undefined> {
  return localFolderOf(context, await ownRun(context, name))
}

/** Returns the directory on this machine that a job's files came from, if it is known. */
export async function localFolderOf(context: CommandContext, job: Job): Promise<string | undefined> {
  const { findPlan, localFolderOf: folderOfPlan } = await loadResultFiles()
  const plan = await findPlan(context, job.id)
  return plan.folder ? folderOfPlan(context, plan) : sourcesOf(context, job.id)?.directory
}

/** Returns a handler that notes why a part of a job cannot be compared. */
export function omit(omissions: string[], part: string, id: string): (thrown: unknown) => undefined {
  return (thrown) => {
    const { code, message } = asRoostError(thrown)
    if (code === 'CANCELLED') throw thrown
    omissions.push(`cannot compare the ${part} of job ${shortId(id)}: ${message}`)
  }
}

function namesIn(one: FileVersions | undefined, other: FileVersions | undefined): string[] {
  return one && other ? [...new Set([...one.keys(), ...other.keys()])] : []
}

function versionOfText(text: string): FileVersion {
  const bytes = Buffer.from(text)
  return { content: sha256Of(bytes), bytes: bytes.length, read: () => [bytes] }
}
