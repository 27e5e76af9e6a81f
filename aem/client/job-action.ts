import type { z } from 'zod'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { isFinal, isJobId, signedNameOf, type JobAction, type Span, type JobChanges } from '../protocol/index.ts'
import type { Job, JobList } from '../service/index.ts'
import { shortId } from './format.ts'
import { JOBS_COUNT_MAX, requestJson } from './job-api.ts'
import { findJobs } from './job-grid.ts'
import { forEachUntilFailure, REQUESTS_AT_ONCE } from './many-requests.ts'
import { encodeStatement } from './statement.ts'

/** The parameters of a job action, which are signed together with the job id. */
export interface JobActionParameters {
  readonly reason?: string | undefined
  readonly force?: boolean | undefined
  readonly signal?: string
  readonly units?: readonly number[] | undefined
  readonly name?: string
  readonly data?: string | undefined
  readonly count?: number
  readonly change?: number
  readonly reserved?: Span
  readonly revision?: number
  readonly changes?: JobChanges
  readonly to?: string | undefined
  readonly checkpoint?: number | undefined
}

/** Signs and sends a job action. Resolves with the updated job once its controller has stored the action. */
export async function sendJobAction(
  context: CommandContext,
  action: JobAction,
  { id, ...parameters }: { readonly id: string } & JobActionParameters,
  init: RequestInit = {},
): Promise<Job> {
  const given = Object.entries(parameters).filter(([, value]) => value !== undefined)
  const send = async (): Promise<Job> => {
    const statement = await context.sign(signedNameOf(action), { jobId: id, ...Object.fromEntries(given) })
    return requestJson<Job>(context, `/jobs/${id}/${action}`, {
      ...init,
      method: 'POST',
      body: encodeStatement(statement),
    })
  }
  const job = await send()
  return job.lostLog && (await rebuildLog(context, job.lostLog)) ? send() : job
}

/**
 * Rebuilds a job log without the machines that a forced cancellation has declared dead, and returns whether it has. This is a
 * request of its own, because it takes rights that a job's owner may lack.
 */
async function rebuildLog(context: CommandContext, { name, dead }: NonNullable<Job['lostLog']>): Promise<boolean> {
  const warn = (text: string): void => context.output.progress(text, 'warning')
  try {
    const response = await context.fetch(`http://roost/vo/recovery/job-logs/${name}`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ dead }),
    })
    const { groups } = (await response.json()) as { groups: { title: string; state: string; missing: string[] }[] }
    const rebuilt = groups.find(({ state }) => state === 'rebuilt')
    if (!rebuilt) return false
    const missing = rebuilt.missing.join(', ')
    warn(`rebuilt the ${rebuilt.title} without ${missing}; any other jobs that ran there may run again`)
    return true
  } catch (thrown) {
    const { message } = asRoostError(thrown)
    warn(`the job cannot end until its machine returns, or an admin runs \`roost node rm --force\` for it: ${message}`)
    return false
  }
}

/** The jobs that a command acts on: named by the user, or listed by its filters. */
export type ActionTargets =
  | { readonly names: readonly string[] }
  /** A listed job whose state does not allow the action is reported and skipped. */
  | { readonly listed: readonly Pick<Job, 'id' | 'state'>[] }

type ActionRequest = ActionTargets &
  JobActionParameters & {
    readonly describe: (job: Job, grid: CommandContext) => string | Promise<string>
  }

/**
 * Applies an action to several jobs, all of which are looked up first. `describe` formats the result for each. After a
 * failure, starts no more requests.
 */
export async function sendJobActionToAll(
  context: CommandContext,
  action: JobAction,
  { describe, ...request }: ActionRequest,
): Promise<void> {
  const { names, listed, ...parameters } = { names: undefined, listed: undefined, ...request }
  const found = listed?.map((job) => ({ job, grid: context })) ?? (await findTargets(context, names ?? []))
  const states = new Map<string, string>()
  // A few jobs are handled in the order given. Many share connections.
  const isMany = found.length > REQUESTS_AT_ONCE
  const init = isMany ? { headers: { connection: 'keep-alive' } } : {}
  const act = async ({ grid, job: { id } }: Target): Promise<void> => {
    const job = await sendJobAction(grid, action, { id, ...parameters }, init).catch((thrown: unknown) => {
      const { code, message } = asRoostError(thrown)
      if (!listed || code !== 'CONFLICT') throw thrown
      context.output.progress(`skipped: ${message}`)
    })
    if (!job) return
    context.output.line(await describe(job, grid))
    if (!parameters.force && !job.isStale && (job.interruption === 'frozen' || job.interruption === 'out-of-contact'))
      context.output.progress(
        `${shortId(id)} is on a machine that is out of contact, so this has yet to take effect there; ${action === 'cancel' ? 'if it is gone for good, add --force' : `see \`roost why ${shortId(id)}\``}`,
        'warning',
      )
    states.set(id, job.state)
  }
  // Cancelling a running job first would start one that is about to be cancelled.
  const { first = [], last = [] } = Object.groupBy(found, ({ job }) =>
    action === 'cancel' && !WAITING_STATES.has(job.state) && !isFinal(job.state) ? 'last' : 'first',
  )
  for (const some of [first, last]) await forEachUntilFailure(some, isMany ? REQUESTS_AT_ONCE : 1, act)
  context.output.document({
    jobs: found.flatMap(({ job: { id } }) => (states.has(id) ? { id, state: states.get(id) } : [])),
  })
}

/** From this many full ids on, one list of the unfinished jobs costs less than a lookup of each. */
const LISTED_FROM_COUNT = 200

interface Target {
  readonly job: Pick<Job, 'id' | 'state'>
  readonly grid: CommandContext
}

/** Looks up the named jobs, and returns them in the same order. */
async function findTargets(context: CommandContext, names: readonly string[]): Promise<Target[]> {
  const isMany = names.filter((name) => isJobId(name)).length >= LISTED_FROM_COUNT
  // A job that the list lacks, for whatever reason, is looked up by itself, which reports what is wrong.
  const list = isMany
    ? await requestJson<JobList>(context, `/jobs?limit=${JOBS_COUNT_MAX}`).catch(() => undefined)
    : undefined
  const targets = new Map<string, Target>(list?.jobs.map((job) => [job.id, { job, grid: context }]))
  const unlisted = names.filter((name) => !targets.has(name))
  for (const [index, target] of (await findJobs(context, unlisted)).entries()) targets.set(unlisted[index]!, target)
  return names.map((name) => targets.get(name)!)
}

const WAITING_STATES: ReadonlySet<string> = new Set(['submitted', 'queued', 'held'])

/** Reads the JSON body of a request from the web console. Throws `USAGE` if it does not match the schema. */
export async function readActionRequest<Body>(request: Request, schema: z.ZodType<Body>): Promise<Body> {
  const result = schema.safeParse(await request.json().catch(() => undefined))
  if (result.success) return result.data
  const [issue] = result.error.issues
  throw new RoostError('USAGE', `${issue?.path.join('.') || 'the request'}: ${issue?.message}`, {
    hint: 'correct it and try again',
  })
}
