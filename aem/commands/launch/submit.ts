import { hash } from 'node:crypto'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { asRoostError, type Plain, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { orderJobs, type JobText, type Link, type OrderedJob } from '../../description/index.ts'
import { JOB_ID_CHARS, jobNumberOf, malformedJob, sandboxUrl, type JobFields, volumesOf } from '../../protocol/index.ts'
import {
  earlyItemsOf,
  findJob,
  INPUT_BYTES_MAX,
  sendJobAction,
  unreadable,
  warnIfUnderReplicated,
  withReservation,
  type InputSource,
  estimateJob,
} from '../../client/index.ts'
import { finishJob, withEarlierResults } from '../results/index.ts'
import { checkSizes, showJobs, searchKey } from './dry-run.ts'
import { checkLateOption } from './operands.ts'
import { planFile, type FileOptions } from './file-plans.ts'
import { checked, submitAndRemember, type Plan } from './plan.ts'
import { warnAboutLogins, withLogins } from './staging-options.ts'
import type { Submitted, Prospect } from '../../service/index.ts'

/** Stands in for the id of another job when a dry run measures a submission. */
const PLACEHOLDER_ID = 'a'.repeat(JOB_ID_CHARS)

export interface SubmitOptions extends FileOptions {
  readonly key?: string
  readonly dryRun?: true
  readonly wait?: true
  readonly grids?: string
}

/** Prints the id of an accepted job. The options include those of the script's directives. */
type Announce = (
  id: string,
  options: NonNullable<JobText['flags']>,
  job: Pick<JobText, 'raw'> & Submitted,
) => void | Promise<void>

/**
 * `roost submit FILE|- [ARGS...]`: prints each job's id in file order. Input paths are relative to the job file. The whole file
 * is validated first. If a submission then fails, the earlier jobs are cancelled, unless `--key` is given. `--dry-run`
 * only shows the jobs. `arrayStatusOf` replaces the exit status of an array that `--wait` has seen fail.
 */
export async function submit(
  home: CommandContext,
  file: string,
  { lateOption, ...flags }: SubmitOptions & { readonly lateOption?: string } = {},
  announce: Announce = (id, { parsable }) => home.output.line(parsable ? String(jobNumberOf(id)) : id),
  arrayStatusOf?: (id: string) => Promise<number>,
): Promise<void> {
  const { context, planned } = await planInGrid(home, file, flags)
  const jobs = [...planned.keys()]
  if (lateOption !== undefined) for (const job of jobs) checkLateOption(lateOption, file, job, flags.args ?? [])
  const options = { ...jobs[0]?.flags, ...flags }
  const { key, dryRun } = options
  const ordered = orderJobs(jobs)
  const submissionOf = (text: JobText, raw: Plain): Plan => {
    const plan = { ...planned.get(text)!, raw: raw as JobFields }
    if (key === undefined) return plan
    const fingerprint = fingerprintOf(text, plan)
    return { ...plan, key: keyInFile(key, jobs, text), fingerprint }
  }
  if (dryRun) {
    for (const { raw } of jobs) warnAboutLogins(context, raw, options)
    for (const [{ description }, plan] of planned)
      if (earlyItemsOf(plan))
        context.output.progress(`the items of ${description.name} will be listed when the jobs before it have ended`)
    await checkSizes(
      context,
      ordered.map((job) =>
        submissionOf(
          job.text,
          withLinks(job.text.raw, job, () => PLACEHOLDER_ID),
        ),
      ),
    )
    return showJobs(context, jobs)
  }
  const accepted = await submitInOrder(context, ordered, {
    ...flags,
    rawOf: ({ raw }) => withLogins(raw, options),
    submissionOf,
  })
  for (const job of jobs.map((text) => ({ ...accepted.get(text)!, raw: text.raw })))
    await announce(job.id, options, job)
  let status = 0
  for (const [job, submitted] of options.wait ? accepted : []) {
    const finished = await finishJob(context, submitted.id, job.description)
    accepted.set(job, { ...submitted, ...finished.report })
    const isFailedArray = job.description.array !== undefined && finished.status !== 0
    status ||= (isFailedArray && (await arrayStatusOf?.(submitted.id))) || finished.status
  }
  const submitted = jobs.map((job) => ({ ...accepted.get(job)!, name: job.description.name }))
  const [first] = jobs
  context.output.document(jobs.length === 1 ? accepted.get(first!)! : { jobs: submitted })
  if (status !== 0) context.exit(status)
}

/** Returns the key of one of a file's jobs. */
export function keyInFile(key: string, jobs: readonly JobText[], job: JobText): string {
  return jobs.length === 1 ? key : `${key}/${jobs.indexOf(job) + 1}`
}

/** Reads a job file for the grid that will get its jobs. */
async function planInGrid(
  home: CommandContext,
  file: string,
  { grids, ...flags }: SubmitOptions,
): Promise<{ context: CommandContext; planned: ReadonlyMap<JobText, Plan> }> {
  if (grids === undefined) return { context: home, planned: await planFile(home, file, flags) }
  const { chooseGrid } = await import('./grid-choice.ts')
  // A batch script is sized for each grid's nodes, but a pipe can be read only once.
  const sources = [flags.wrap === undefined && file, ...Object.values(flags)]
  const isPiped = sources.some((source) => typeof source === 'string' && isPipe(source))
  const fixed = isPiped ? await planFile(home, file, flags) : undefined
  const planIn = async (grid: CommandContext): ReturnType<typeof planFile> => fixed ?? planFile(grid, file, flags)
  const context = await chooseGrid(home, { ...flags, grids }, async (grid) => {
    const jobs = [...(await planIn(grid)).keys()]
    if (jobs.some(({ description }) => description.singleton))
      throw new RoostError('USAGE', 'a singleton is unique only within one grid', {
        hint: 'use --context instead of --grids',
      })
    return estimateAll(grid, orderJobs(jobs))
  })
  return { context, planned: await planIn(context) }
}

function isPipe(path: string): boolean {
  return path === '-' || (existsSync(path) && (path.startsWith('/dev/') || statSync(path).isFIFO()))
}

/** Estimates each distinct job as if its dependencies were met. Throws if the grid lacks one, or would refuse a job. */
export async function estimateAll(context: CommandContext, ordered: readonly OrderedJob[]): Promise<Prospect[]> {
  await findOthers(context, ordered, { dependency: '' })
  const distinct = new Map(
    ordered.map((job) => [`${searchKey(job.text)} ${volumesOf(job.text.description).join()}`, job]),
  )
  const prospects: Prospect[] = []
  for (const job of distinct.values())
    prospects.push(
      await estimateJob(
        context,
        withLinks(job.text.raw, job, () => PLACEHOLDER_ID),
      ),
    )
  return prospects
}

interface Submitting extends Pick<SubmitOptions, 'key' | 'dependency'>, Pick<Plan, 'isNewKey'> {
  /** Completes a job's fields. It is called for all jobs before the first is submitted. */
  readonly rawOf: (text: JobText) => Plain
  readonly submissionOf: (text: JobText, raw: Plain) => Plan
}

/** Submits the jobs of one file. If that fails, cancels those that were accepted, unless a retry may reuse them. */
export async function submitInOrder(
  context: CommandContext,
  ordered: readonly OrderedJob[],
  options: Submitting,
): Promise<Map<JobText, Submitted>> {
  const { key, isNewKey, rawOf, submissionOf } = options
  const known = await findOthers(context, ordered, options)
  const raws = new Map<JobText, Plain>()
  for (const { text } of ordered) raws.set(text, await withReservation(context, rawOf(text)))
  const accepted = new Map<JobText, Submitted>()
  const isLate = ({ text }: OrderedJob): boolean =>
    text.description.each !== undefined && earlyItemsOf(submissionOf(text, text.raw)) !== undefined
  let hasWaited = false
  for (const job of withLateJobsLast(ordered, isLate))
    try {
      const raw = raws.get(job.text)!
      const idOf = ({ job: other }: Link): string =>
        typeof other === 'string' ? known.get(other)! : accepted.get(other)!.id
      const plan = submissionOf(job.text, withLinks(raw, job, idOf))
      // A retry with a key must describe the same job, even if a later step has removed an earlier one's results.
      const pipeline = [...accepted.values()].map(({ id }) => id)
      hasWaited ||= isLate(job)
      const chained = await withEarlierResults(context, plan, pipeline)
      const submitted = await submitAndRemember(context, isLate(job) ? checked(chained) : chained)
      if (accepted.size === 0) warnIfUnderReplicated(context, submitted)
      accepted.set(job.text, submitted)
    } catch (thrown) {
      const ids = [...accepted.values()].map(({ id }) => id)
      // With a key, these may be existing jobs that have run for a long time. A retry with that key would also return
      // the cancelled jobs instead of creating new ones. A new key is not used again after a refusal.
      if (hasWaited) reportPartial(context, ordered, accepted)
      else if (key === undefined || (isNewKey && asRoostError(thrown).certain)) await cancelSubmitted(context, ids)
      else
        for (const id of ids)
          context.output.progress(
            `job ${id} was not cancelled; submitting again with the same key reuses it`,
            'warning',
          )
      throw thrown
    }
  return accepted
}

/** Moves the jobs that are submitted only after a wait, and those that follow them, behind the others. */
function withLateJobsLast(ordered: readonly OrderedJob[], isLate: (job: OrderedJob) => boolean): OrderedJob[] {
  const waitsCounts = new Map<JobText | string, number>()
  for (const job of ordered) {
    const { text, after, files } = job
    // A singleton follows its namesakes, without a link to them.
    const before = text.description.singleton ? [...waitsCounts.keys()] : [...after, ...files].map((link) => link.job)
    waitsCounts.set(text, Math.max(0, ...before.map((one) => waitsCounts.get(one) ?? 0)) + Number(isLate(job)))
  }
  return ordered.toSorted((one, other) => waitsCounts.get(one.text)! - waitsCounts.get(other.text)!)
}

/** Says which jobs of a file the grid has. They may have run for hours, so they are not cancelled. */
function reportPartial(
  { output }: CommandContext,
  ordered: readonly OrderedJob[],
  accepted: ReadonlyMap<JobText, Submitted>,
): void {
  for (const { text } of accepted.size > 0 ? ordered : []) {
    const id = accepted.get(text)?.id
    output.progress(`${text.description.name} was ${id ? `submitted as job ${id}` : 'not submitted'}`, 'warning')
  }
}

/** Maps the file's references to previously submitted jobs to their full ids. */
async function findOthers(
  context: CommandContext,
  jobs: readonly OrderedJob[],
  { dependency }: Pick<Submitting, 'dependency'>,
): Promise<ReadonlyMap<string, string>> {
  const ids = new Map<string, string>()
  for (const { after, files, text } of jobs)
    for (const { job: name, path } of [...after, ...files]) {
      if (typeof name !== 'string' || ids.has(name)) continue
      try {
        ids.set(name, (await findJob(context, name)).id)
      } catch (thrown) {
        const { code, message } = asRoostError(thrown)
        if (code !== 'JOB_NOT_FOUND' && code !== 'ID_AMBIGUOUS') throw thrown
        if (dependency !== undefined && path[0] === 'after') throw thrown
        throw text.placed(malformedJob(path, `this file has no job named \`${name}\`; ${message}`))
      }
    }
  return ids
}

/** Replaces a description's references to other jobs with their full ids. */
function withLinks(raw: Plain, { after, files }: OrderedJob, idOf: (link: Link) => string): Plain {
  const fields = raw as Fields
  const stage = fields['stage'] as Fields
  const from = (stage?.['from'] ?? {}) as Fields
  const linked = files.map(({ name, file, ...link }): [string, Plain] => {
    const url = sandboxUrl(file, idOf(link))
    return [name, typeof from[name] === 'string' ? url : { ...(from[name] as Fields), url }]
  })
  return {
    ...fields,
    ...(after.length > 0 && {
      after: after.map(({ on, delayMs, ...link }) => ({
        job: idOf(link),
        on,
        ...(delayMs && { delay: delayMs / 1_000 }),
      })),
    }),
    ...(files.length > 0 && { stage: { ...stage, from: { ...from, ...Object.fromEntries(linked) } } }),
  }
}

type Fields = Readonly<Record<string, Plain>>

/** Cancels the jobs submitted so far, so that a file is not left partly submitted. */
async function cancelSubmitted(context: CommandContext, ids: readonly string[]): Promise<void> {
  for (const id of ids.toReversed())
    try {
      await sendJobAction(context, 'cancel', { id, reason: 'a later job in the same file could not be submitted' })
      context.output.progress(`cancelled job ${id}`, 'warning')
    } catch (thrown) {
      context.output.progress(
        `job ${id} was not cancelled: ${asRoostError(thrown).message}; try \`roost cancel ${id}\``,
        'warning',
      )
    }
}

/**
 * Hashes what the user asked a batch script to do, for its idempotency key. The folder, the exported variables and the
 * chosen number of nodes are left out, because they change between a submission and its retry. Returns undefined if
 * the whole submission has to be compared: for other jobs, and if a named input is not a small file.
 */
function fingerprintOf({ request }: JobText, { raw, inputs }: Plan): string | undefined {
  if (request === undefined) return undefined
  // Provisional items change between a submission and its retry too.
  const early = earlyItemsOf({ inputs })
  const named = early ? inputs.filter((input) => !input.isItem && !input.early) : inputs
  const digests = [...named.map(digestOf), ...(early ? [JSON.stringify([early.each, early.array])] : [])]
  return digests.includes(undefined) ? undefined : hash('sha256', JSON.stringify([request, raw['after'], digests]))
}

function digestOf({ file, bytes }: InputSource): string | undefined {
  if (bytes) return hash('sha256', bytes)
  try {
    const stats = statSync(file, { throwIfNoEntry: false })
    return stats?.isFile() && stats.size <= INPUT_BYTES_MAX ? hash('sha256', readFileSync(file)) : undefined
  } catch (thrown) {
    return unreadable(file)(thrown as NodeJS.ErrnoException)
  }
}
