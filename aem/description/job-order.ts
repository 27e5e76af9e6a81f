import { nearest } from '../../overlay/index.ts'
import {
  isJobId,
  JOB_ID_CHARS,
  malformedJob,
  sandboxFileOf,
  splitElement,
  type Dependency,
  type FieldPath,
  type SandboxFile,
} from '../protocol/index.ts'
import type { JobText } from './job-text.ts'

/** Another job that one speaks of: one of the file, or one that was submitted before, as the user named it. */
export interface Link {
  readonly job: JobText | string
  /** Where it speaks of it. */
  readonly path: FieldPath
}

/** A job of a file, with those that it comes after, and those from whose sandboxes it takes files. */
export interface OrderedJob {
  readonly text: JobText
  readonly after: readonly (Link & { readonly on: Dependency['on'] })[]
  readonly files: readonly (Link & {
    /** Under `stage.from`, as it is written. */
    readonly name: string
    readonly file: SandboxFile
  })[]
}

/**
 * The jobs of a file, each behind those that it comes after. A name is one of the file first, then the id of a job, or the beginning of one.
 * What is neither, a name that two jobs have, and jobs that wait for one another are `JOB_MALFORMED`, with their place in the file.
 */
export function orderJobs(jobs: readonly JobText[]): readonly OrderedJob[] {
  const linked = new Map(
    jobs.map((job): [JobText, OrderedJob] => [
      job,
      { text: job, after: afterOf(job, jobs), files: filesOf(job, jobs) },
    ]),
  )
  const ordered = new Set<OrderedJob>()
  const visit = (job: OrderedJob, waiting: readonly OrderedJob[]): void => {
    if (ordered.has(job)) return
    for (const { job: before, path } of [...job.after, ...job.files]) {
      if (typeof before === 'string') continue
      const next = linked.get(before)!
      const chain = [...waiting, job]
      if (chain.includes(next)) {
        const names = [...chain.slice(chain.indexOf(next)), next].map(({ text }) => text.description.name)
        throw job.text.placed(
          malformedJob(path, `jobs that wait for one another never start: ${names.join(' after ')}`),
        )
      }
      visit(next, chain)
    }
    ordered.add(job)
  }
  for (const job of linked.values()) visit(job, [])
  return [...ordered]
}

function afterOf(job: JobText, jobs: readonly JobText[]): OrderedJob['after'] {
  const isList = Array.isArray((job.raw as { readonly after?: unknown }).after)
  return (job.description.after ?? []).map(({ job: name, on }, index) => ({
    ...linkOf(name, { job, jobs, path: isList ? ['after', index] : ['after'] }),
    on,
  }))
}

function filesOf(job: JobText, jobs: readonly JobText[]): OrderedJob['files'] {
  const { from = [] } = job.description.stage
  const { stage } = job.raw as { readonly stage?: { readonly from?: object } }
  const written = Object.keys(stage?.from ?? {})
  return from.flatMap(({ url }, index) => {
    const file = sandboxFileOf(url)
    const name = written[index]!
    return file ? [{ ...linkOf(file.job, { job, jobs, path: ['stage', 'from', name] }), name, file }] : []
  })
}

function linkOf(
  name: string,
  { job, jobs, path }: { readonly job: JobText; readonly jobs: readonly JobText[]; readonly path: FieldPath },
): Link {
  const [found, another] = jobs.filter(({ description }) => description.name === name)
  if (another) throw job.placed(malformedJob(path, `two jobs of this file are called \`${name}\``))
  if (!found && !mayBeId(name)) {
    const guess = nearest(
      name,
      jobs.map(({ description }) => description.name),
    )
    const hint = guess === undefined ? '' : `; did you mean \`${guess}\`?`
    throw job.placed(malformedJob(path, `no job of this file is called \`${name}\`, and it is no id${hint}`))
  }
  return { job: found ?? name, path }
}

/** Of a job, or of an element of an array. */
function mayBeId(name: string): boolean {
  const { submitted } = splitElement(name)
  return submitted === '@last' || isJobId(submitted.toLowerCase().padEnd(JOB_ID_CHARS, '0'))
}
