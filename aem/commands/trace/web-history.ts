import { z } from 'zod'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { asRoostError } from '../../../overlay/index.ts'
import { forEachUntilFailure, readActionRequest, requestJson, shortId, warnUnreached } from '../../client/index.ts'
import { arraysWithReruns, isFinal } from '../../protocol/index.ts'
import type { FileChange, JobList, JobSummary } from '../../service/index.ts'
import { forViewing } from '../arguments.ts'
import { userIdOf } from '../job-filters.ts'
import { DESCRIBED_COUNT_MAX, withRuns } from '../own-runs.ts'
import { omit } from './compare.ts'
import { changesOf, type FileVersions } from './file-versions.ts'
import { inputsOf, resultsOf } from './run-files.ts'
import { ownRun } from './settings.ts'

/** `roost origin` starts from a local file, which a browser session must not read. This searches the results of runs instead. */

/** How many of the newest runs with results are searched. Each costs a listing of its results, with their hashes. */
const SEARCHED_COUNT_MAX = 30
const SEARCHES_AT_ONCE = 4
/** The most versions from one run. Each element of an array may have one. */
const VERSIONS_COUNT_MAX = 20

const requestSchema = z.object({
  /** A result's path, or the end of it. */
  name: z.string().min(1).max(4_096),
  /** The hash of the user's copy, which is also recognised under another name. */
  sha256: z.hash('sha256').optional(),
  folder: z.string().max(4_096).optional(),
})

export interface WrittenVersion {
  readonly job: string
  readonly run: JobSummary['run']
  readonly atMs: number
  readonly name: string
  readonly bytes: number | undefined
  /** Whether it equals the user's copy. */
  readonly isCopy: boolean
  /** The last run from the same folder that wrote this path before. */
  readonly previous?: { readonly job: string; readonly isSame: boolean } | undefined
}

export interface HistoryReply {
  /** Newest first. */
  readonly versions: readonly WrittenVersion[]
  readonly searchedCount: number
  /** The inputs of the run that wrote the copy, or else the newest version, that differ in the newest run from its folder. */
  readonly inputs?: { readonly from: string; readonly to: string; readonly changes: readonly FileChange[] } | undefined
  readonly omissions: readonly string[]
}

export async function historyForPage(given: CommandContext, request: Request): Promise<HistoryReply> {
  const { name, sha256, folder } = await readActionRequest(request, requestSchema)
  const context = await forViewing(given)
  const omissions: string[] = []
  const { jobs, isWhole } = await listRuns(context, folder)
  const writers = jobs.filter(({ state, results }) => isFinal(state) && results?.hasFiles)
  const searched = writers.slice(0, SEARCHED_COUNT_MAX)
  if (!isWhole || writers.length > searched.length) omissions.push('older runs; `roost origin FILE` finds those too')
  const written = new Map<string, FileVersions>()
  await forEachUntilFailure(searched, SEARCHES_AT_ONCE, async ({ id }) => {
    try {
      written.set(id, await resultsOf(context, id))
    } catch (thrown) {
      context.signal.throwIfAborted()
      omissions.push(`job ${shortId(id)}: ${asRoostError(thrown).message}`)
    }
  })
  const versions = versionsIn(searched, written, { name, sha256 }, omissions)
  const { job, run } = (sha256 === undefined ? versions[0] : versions.find(({ isCopy }) => isCopy)) ?? {}
  const newest = run?.directory && jobs.find((one) => one.run?.directory === run.directory)
  const inputs =
    job !== undefined && newest && newest.id !== job
      ? await changedInputs(context, job, newest.id, written.get(job)!).catch(omit(omissions, 'inputs', job))
      : undefined
  return { versions, searchedCount: written.size, inputs, omissions }
}

/** Lists the user's runs, newest first. An array stands for its partial reruns too. */
async function listRuns(context: CommandContext, folder?: string): Promise<Pick<JobList, 'jobs' | 'isWhole'>> {
  const query = `all=true&reserved=false&limit=${DESCRIBED_COUNT_MAX}&user=${await userIdOf(context, 'me')}`
  const list = await withRuns(context, await requestJson<JobList>(context, `/jobs?${query}`))
  warnUnreached(context, list)
  const reruns = new Set(arraysWithReruns(list.jobs).flatMap((runs) => runs.slice(1)))
  // A run whose description could not be read may be from any folder.
  const isOfFolder = ({ run }: JobSummary): boolean => folder === undefined || !run || run.directory === folder
  return { ...list, jobs: list.jobs.filter((job) => !reruns.has(job) && isOfFolder(job)) }
}

/** Finds the versions of a file in the results of `jobs`. Both lists are newest first. */
export function versionsIn(
  jobs: readonly Pick<JobSummary, 'id' | 'run' | 'submittedAtMs'>[],
  written: ReadonlyMap<string, FileVersions>,
  wanted: { readonly name: string; readonly sha256?: string | undefined },
  omissions: string[],
): WrittenVersion[] {
  const files = jobs.map(({ id }) =>
    [...(written.get(id) ?? [])].flatMap(([name, version]) => (version ? { name, ...version } : [])),
  )
  type File = (typeof files)[number][number]
  const hasName = ({ name }: File): boolean => `/${name}`.endsWith(`/${wanted.name}`)
  // All empty files are alike.
  const isCopy = (file: File): boolean => file.content === wanted.sha256 && (file.bytes !== 0 || hasName(file))
  const copies = new Set(files.flat().flatMap((file) => (isCopy(file) ? file.name : [])))
  return jobs.flatMap(({ id, run, submittedAtMs }, at) => {
    const found = files[at]!.filter((file) => copies.has(file.name) || hasName(file))
    if (found.length > VERSIONS_COUNT_MAX)
      omissions.push(`${found.length - VERSIONS_COUNT_MAX} more files of job ${shortId(id)}; give more of the path`)
    found.sort((one, other) => Number(isCopy(other)) - Number(isCopy(one)))
    const earlier = jobs.slice(at + 1).filter((one) => one.run?.directory === run?.directory)
    return found.slice(0, VERSIONS_COUNT_MAX).map((file) => {
      const { name, bytes, content } = file
      const job = earlier.find((one) => written.get(one.id)?.get(name))?.id
      const previous = job === undefined ? undefined : { job, isSame: written.get(job)!.get(name)!.content === content }
      return { job: id, run, atMs: submittedAtMs, name, bytes, isCopy: isCopy(file), previous }
    })
  })
}

/** Lists the inputs of a run that a later one got in another version, apart from those that the first changed itself. */
async function changedInputs(
  context: CommandContext,
  from: string,
  to: string,
  results: FileVersions,
): Promise<HistoryReply['inputs']> {
  const read = async (id: string): Promise<FileVersions> => inputsOf(context, await ownRun(context, id))
  const [before, after] = await Promise.all([read(from), read(to)])
  const names = [...before.keys()].filter((name) => !results.has(name))
  return {
    from,
    to,
    changes: await changesOf(names.map((name) => ({ name, from: before.get(name), to: after.get(name) }))),
  }
}
