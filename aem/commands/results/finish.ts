import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { inLocalTime } from '../../../lib/terminal/index.ts'
import { RUN_LABELS, type JobDescription, type JobFields } from '../../protocol/index.ts'
import { earlyItemsOf, jobEnd, requestJson, shortId, type Expanded, type Submittable } from '../../client/index.ts'
import type { BringBackOptions, BroughtBack } from './fetch.ts'
import { warnOfLikelyCauses } from './likely-causes.ts'

/** What the commands that start jobs do about results. The code behind it is loaded only for jobs that need it. */

/** Adds the results of a job's dependencies to its folder (chain.ts), and waits for those that can change its items (late-items.ts). */
export async function withEarlierResults<Job extends Submittable & Expanded>(
  context: CommandContext,
  job: Job,
  pipeline?: readonly string[],
): Promise<Job> {
  const { after, singleton } = job.raw
  const { raw } =
    after || singleton ? await (await import('./chain.ts')).withEarlierResults(context, job, pipeline) : job
  const [chained, early] = [{ ...job, raw }, earlyItemsOf(job)]
  const final = early ? await (await import('./late-items.ts')).withFinalItems(context, chained, early) : chained
  return { ...final, raw: (await withStartLabel(context, final)).raw }
}

/** Labels a partial rerun by the files that it starts with (repeated-elements.ts). It follows every change of those. */
export async function withStartLabel(context: CommandContext, job: Submittable): Promise<Submittable> {
  const labels = (job.raw as JobFields)['labels'] as JobFields | undefined
  return labels?.[RUN_LABELS.partOf] ? (await import('./repeated-elements.ts')).withStartLabel(context, job) : job
}

/** Merges the results of a job that has ended into its folder (fetch.ts). */
export async function bringBack(context: CommandContext, id: string, options?: BringBackOptions): Promise<BroughtBack> {
  return (await import('./fetch.ts')).bringBack(context, id, options)
}

/** Returns a `CONFLICT` if an array has run over items that its dependencies have outdated (stale-items.ts). */
export async function staleItemsOf(context: CommandContext, id: string): Promise<RoostError | undefined> {
  return (await import('./stale-items.ts')).staleItemsError(context, id)
}

/** Waits until a finished job's results would survive the loss of a node, and warns if they would not. */
export async function awaitBackups(context: CommandContext, id: string): Promise<void> {
  // The job's outcome stands even if this fails.
  const { pendingCount } = await requestJson<{ pendingCount: number }>(context, `/jobs/${id}/results/backup`, {
    method: 'POST',
  }).catch(() => ({ pendingCount: 0 }))
  if (pendingCount > 0)
    context.output.progress(`job ${shortId(id)}: some results are not backed up on a second node yet`, 'warning')
}

interface EndedJob {
  readonly id: string
  readonly description: JobDescription
  /** The end of its stderr, if that was followed. */
  readonly errors?: string
}

/** Says why a job has not succeeded, and what to add if it lacked a program or a file (missing-hints.ts). */
export async function reportEnd(
  context: CommandContext,
  { id, description, errors = '' }: EndedJob,
  { state, exitCode, reason }: { readonly state: string; readonly exitCode: number; readonly reason: string },
): Promise<void> {
  const plain = description.nodes === 1 ? reason.replace(/(?<=^|: )unit 0: /, '') : reason
  context.output.progress(`job ${id} ${state}: ${inLocalTime(plain)}`)
  if (state !== 'failed') return
  const { hintAtProgram, outsidePathHints } = await import('./missing-hints.ts')
  await hintAtProgram(context, id, exitCode, errors)
  if (errors === '' || !description.stage.here) return
  for (const hint of outsidePathHints(errors, description.stage.directory ?? process.cwd()))
    context.output.progress(hint, 'warning')
}

export interface FinishedJob {
  /** The job's exit status, or 1 if it succeeded but its results did not all come back. */
  readonly status: number
  /** The fields to add to the command's JSON document. */
  readonly report: object
}

/** `submit --wait`: waits for a job and fetches its results. Ctrl-C leaves the job running, as with sbatch. */
export async function finishJob(
  context: CommandContext,
  id: string,
  description: JobDescription,
): Promise<FinishedJob> {
  const { stage } = description
  const fetches = stage.here !== undefined || (stage.out.length > 0 && stage.to === undefined)
  const warnings = new Set<string>()
  const warn = (text: string): void => {
    // Every element of an array may have the same warning.
    const kind = text.replace(/^element \d+: /, '')
    if (!warnings.has(kind)) context.output.progress(`job ${shortId(id)}: ${inLocalTime(text)}`, 'warning')
    warnings.add(kind)
  }
  const ended = await jobEnd(context, { id, lastNumber: 1 }, warn).catch(async (thrown: unknown) => {
    if (!context.signal.aborted) throw asRoostError(thrown)
    const short = shortId(id)
    if (fetches) await bringBack(context, id)
    throw new RoostError('CANCELLED', `stopped waiting before job ${id} ended`, {
      hint: `job ${short} continues; fetch its results with \`roost get ${short}\`, or stop it with \`roost cancel ${short}\``,
    })
  })
  const { state, exitCode, reason } = ended
  warnOfLikelyCauses(context, id, state)
  if (state !== 'done') await reportEnd(context, { id, description }, ended)
  const back = fetches ? await bringBack(context, id, { checksOutput: true }) : undefined
  if (!back?.isComplete) await awaitBackups(context, id)
  return {
    status: exitCode || Number(back?.isComplete === false),
    report: { state, exitCode, reason, ...back?.report },
  }
}
