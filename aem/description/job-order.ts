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

/** A reference to a job in the same file, or to an earlier job by the id that the user typed. */
export interface Link {
  readonly job: JobText | string
  /** The field that holds the reference. */
  readonly path: FieldPath
}

/** A job with its dependencies and the jobs whose sandbox files it stages. */
export interface OrderedJob {
  readonly text: JobText
  readonly after: readonly (Link & Omit<Dependency, 'job'>)[]
  readonly files: readonly (Link & {
    /** The key in `stage.from`, as written. */
    readonly name: string
    readonly file: SandboxFile
  })[]
}

/**
 * Sorts the jobs of a file so that dependencies come first. A reference is resolved as a name in the file, then as a
 * job id or id prefix. Throws `JOB_MALFORMED`, with a position, for unknown or ambiguous names and for cycles.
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
        throw job.text.placed(malformedJob(path, `dependency cycle: ${names.join(' after ')}`))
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
  return (job.description.after ?? []).map(({ job: name, ...condition }, index) => ({
    ...linkOf(name, { job, jobs, path: isList ? ['after', index] : ['after'] }),
    ...condition,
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
  if (another) throw job.placed(malformedJob(path, `two jobs in this file are named \`${name}\``))
  if (!found && !mayBeId(name)) {
    const guess = nearest(
      name,
      jobs.map(({ description }) => description.name),
    )
    const hint = guess === undefined ? '' : `; did you mean \`${guess}\`?`
    throw job.placed(malformedJob(path, `\`${name}\` is neither a job in this file nor a job id${hint}`))
  }
  return { job: found ?? name, path }
}

/** Checks whether `name` could identify a job or an array element. */
function mayBeId(name: string): boolean {
  const { submitted } = splitElement(name)
  return submitted === '@last' || isJobId(submitted.toLowerCase().padEnd(JOB_ID_CHARS, '0'))
}
