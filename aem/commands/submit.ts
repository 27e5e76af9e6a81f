import { dirname, resolve } from 'node:path'
import { asRoostError, type Plain } from '../../overlay/index.ts'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { orderJobs, type JobText, type Link, type OrderedJob } from '../description/index.ts'
import { malformedJob, sandboxUrl } from '../protocol/index.ts'
import { findJob } from './daemon.ts'
import { showJobs } from './dry-run.ts'
import { readJobs } from './job-file.ts'
import { withReservation } from './reservation-name.ts'
import type { Submitted } from '../service/index.ts'
import { checkInputs, inputsOf, submitDescription, tellOfFewCopies } from './submission.ts'
import { wish } from './wish.ts'

export interface SubmitOptions {
  readonly key?: string
  readonly dryRun?: true
}

/**
 * `roost submit FILE|-`: prints the id of each job, in the order of the file. Input files are looked for beside it. Everything that can be
 * wrong with a file is found before the first job is submitted; where a later one is not taken, those before it are cancelled, unless they have a key. With `--dry-run`
 * nothing is submitted, and the jobs are shown.
 */
export async function submit(
  context: CommandContext,
  file: string,
  { key, dryRun }: SubmitOptions = {},
): Promise<void> {
  const jobs = await readJobs(file)
  const directory = file === '-' ? process.cwd() : dirname(resolve(file))
  const ordered = orderJobs(jobs)
  for (const { notes } of jobs) for (const note of notes) context.output.progress(note)
  for (const { description } of jobs) await checkInputs(inputsOf(description, directory))
  if (dryRun) return showJobs(context, jobs)
  const known = await findOthers(context, ordered)
  const raws = new Map<JobText, Plain>()
  for (const { text } of ordered) raws.set(text, await withReservation(context, text.raw))
  const taken = new Map<JobText, Submitted>()
  for (const job of ordered)
    try {
      const { description } = job.text
      const raw = raws.get(job.text)!
      const idOf = ({ job: other }: Link): string =>
        typeof other === 'string' ? known.get(other)! : taken.get(other)!.id
      const submitted = await submitDescription(context, {
        raw: withLinks(raw, job, idOf),
        inputs: inputsOf(description, directory),
        ...(key !== undefined && { key: jobs.length === 1 ? key : `${key}/${jobs.indexOf(job.text) + 1}` }),
      })
      if (taken.size === 0) tellOfFewCopies(context, submitted)
      taken.set(job.text, submitted)
    } catch (thrown) {
      const ids = [...taken.values()].map(({ id }) => id)
      // A key may have found jobs that have long been running; and it would find what is cancelled here again, for good.
      if (key === undefined) await takeBack(context, ids)
      else for (const id of ids) context.output.progress(`job ${id} stays: the same key finds it again`)
      throw thrown
    }
  const submitted = jobs.map((job) => ({ ...taken.get(job)!, name: job.description.name }))
  const [first] = jobs
  context.output.document(jobs.length === 1 ? taken.get(first!)! : { jobs: submitted })
  for (const { id } of submitted) context.output.line(id)
}

/** The whole ids of jobs that were submitted before, by what the file calls them. */
async function findOthers(context: CommandContext, jobs: readonly OrderedJob[]): Promise<ReadonlyMap<string, string>> {
  const ids = new Map<string, string>()
  for (const { after, files, text } of jobs)
    for (const { job: name, path } of [...after, ...files]) {
      if (typeof name !== 'string' || ids.has(name)) continue
      try {
        ids.set(name, (await findJob(context, name)).id)
      } catch (thrown) {
        const { code, message } = asRoostError(thrown)
        if (code !== 'JOB_NOT_FOUND' && code !== 'ID_AMBIGUOUS') throw thrown
        throw text.placed(malformedJob(path, `no job of this file is called \`${name}\`; ${message}`))
      }
    }
  return ids
}

/** A description that speaks of other jobs by their whole ids. */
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
    ...(after.length > 0 && { after: after.map(({ on, ...link }) => ({ job: idOf(link), on })) }),
    ...(files.length > 0 && { stage: { ...stage, from: { ...from, ...Object.fromEntries(linked) } } }),
  }
}

type Fields = Readonly<Record<string, Plain>>

/** Half of what belongs together is worse than nothing. */
async function takeBack(context: CommandContext, ids: readonly string[]): Promise<void> {
  for (const id of ids.toReversed())
    try {
      await wish(context, 'cancel', { id, reason: 'a job after it could not be submitted' })
      context.output.progress(`job ${id} is cancelled again`)
    } catch (thrown) {
      context.output.progress(
        `job ${id} was not cancelled: ${asRoostError(thrown).message}; try \`roost cancel ${id}\``,
      )
    }
}
