import { asRoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { earlierJobFor, readDescription, submittedIdOf } from '../../protocol/index.ts'
import { isWithin } from '../../data/disk/index.ts'
import { Destination, Journal, listResults } from '../../data/results/index.ts'
import { selectFiles } from '../../data/folders/scan/index.ts'
import { shortId, type Submittable } from '../../client/index.ts'
import { findPlan } from './plan.ts'
import { filesText } from './report.ts'
import { resultSource } from './source.ts'

/** How many files of one job are compared by their contents. Further ones count as different. */
const COMPARED_COUNT_MAX = 1_000

/** A file in the folder that came from a job outside the chain. */
interface Foreign {
  readonly job: string
  readonly digest: string | undefined
  readonly mtimeMs: number
}

/**
 * Warns of the results of other jobs that a new job gets instead of those in its `stage.results`. The last writer wins,
 * as on a shared file system, but the user may not know that two jobs wrote one file. The jobs of `pipeline` have yet
 * to write theirs.
 */
export async function warnOfNewerResults(
  context: CommandContext,
  job: Submittable,
  pipeline: readonly string[] = [],
): Promise<void> {
  const { name, stage, overlay } = readDescription(job.raw)
  if (!stage.results || stage.snapshot || overlay) return
  const journal = new Journal(context.stateDir, stage.directory ?? job.directory ?? '.')
  const foreign = foreignFiles(journal, new Set(stage.results.map(submittedIdOf)))
  const ids = stage.results.map((reference) => earlierJobFor(reference)).filter((id) => !pipeline.includes(id))
  for (const id of ids.toReversed())
    try {
      const hidden = await findHidden(context, id, foreign)
      const names = hidden.length > 0 ? await onlySent(context, job, journal, hidden) : []
      for (const [other, files] of Map.groupBy(names, (file) => submittedIdOf(foreign.get(file)!.job)))
        context.output.progress(
          `${name} gets ${filesText(files.length, files)} from job ${shortId(other)}, not from job ${shortId(id)}, which wrote an older version; to use that, run \`roost get ${shortId(id)} PATH --force\` and submit again`,
          'warning',
        )
      for (const file of hidden) foreign.delete(file)
    } catch (thrown) {
      const { message } = asRoostError(thrown)
      context.output.progress(
        `cannot compare the results of job ${shortId(id)} with this folder: ${message}`,
        'warning',
      )
    }
}

/** Lists the untouched results of the jobs outside a chain. */
function foreignFiles(journal: Journal, chain: ReadonlySet<string>): Map<string, Foreign> {
  const folder = new Destination(journal.directory, { policy: { decide: () => 'keep' } })
  const files = new Map<string, Foreign>()
  for (const { name, job, digest } of journal.fileRecords()) {
    const stats = chain.has(submittedIdOf(job)) ? undefined : folder.statsOf(name)
    if (stats?.isFile() && journal.isUntouched(name, stats)) files.set(name, { job, digest, mtimeMs: stats.mtimeMs })
  }
  return files
}

/** Returns a job's files that have newer, different versions in `foreign`. Removes those from it that the job replaces. */
async function findHidden(context: CommandContext, id: string, foreign: Map<string, Foreign>): Promise<string[]> {
  if (foreign.size === 0) return []
  const { units, submittedAtMs } = await findPlan(context, id)
  if (![...foreign.values()].some(({ mtimeMs }) => mtimeMs > submittedAtMs)) return []
  const source = resultSource(context, id)
  const hidden = new Set<string>()
  for (const { entry } of (await listResults(source, units, {})).entries) {
    const local = foreign.get(entry.name)
    if (!local || entry.type !== 'file') continue
    if (local.mtimeMs > entry.mtimeMs) hidden.add(entry.name)
    else foreign.delete(entry.name)
  }
  if (hidden.size === 0) return []
  const paths = [...hidden].slice(0, COMPARED_COUNT_MAX)
  for (const { entry } of (await listResults(source, units, { paths, hashes: true })).entries)
    if (entry.type === 'file' && entry.sha256 === foreign.get(entry.name)?.digest) foreign.delete(entry.name)
  return [...hidden].filter((name) => foreign.has(name))
}

async function onlySent(
  { signal }: CommandContext,
  { fresh, inputs }: Submittable,
  journal: Journal,
  names: readonly string[],
): Promise<string[]> {
  const earlier = fresh ? undefined : journal
  const { entries } = await selectFiles([{ name: '.', file: journal.directory }], {
    earlier,
    signal,
    isCleared: () => true,
  })
  const sent = new Set(entries.map(({ path }) => path))
  return names.filter((path) => sent.has(path) || inputs.some(({ name }) => isWithin(path, name)))
}
