import type { z } from 'zod'
import type { CommandContext } from '../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../overlay/index.ts'
import { signedNameOf, type JobAction, type Span, type JobChanges } from '../protocol/index.ts'
import type { Job } from '../service/index.ts'
import { shortId } from './format.ts'
import { requestJson } from './job-api.ts'
import { findJobs } from './job-grid.ts'
import { encodeStatement } from './statement.ts'

/** The parameters of a job action, which are signed together with the job id. */
export interface JobActionParameters {
  readonly reason?: string | undefined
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
  const statement = await context.sign(signedNameOf(action), { jobId: id, ...Object.fromEntries(given) })
  return requestJson<Job>(context, `/jobs/${id}/${action}`, {
    ...init,
    method: 'POST',
    body: encodeStatement(statement),
  })
}

/** Applies an action to several jobs, all of which are looked up first. `describe` formats the result for each. */
export async function sendJobActionToAll(
  context: CommandContext,
  action: JobAction,
  {
    names,
    describe,
    skipsConflicts = false,
    ...parameters
  }: {
    names: readonly string[]
    /** Reports a job whose state does not allow the action, and continues with the others. */
    skipsConflicts?: boolean
    describe: (job: Job, grid: CommandContext) => string | Promise<string>
  } & JobActionParameters,
): Promise<void> {
  const found = await findJobs(context, names)
  const jobs: { id: string; state: string }[] = []
  for (const {
    grid,
    job: { id },
  } of found) {
    const job = await sendJobAction(grid, action, { id, ...parameters }).catch((thrown: unknown) => {
      const { code, message } = asRoostError(thrown)
      if (!skipsConflicts || code !== 'CONFLICT') throw thrown
      context.output.progress(`skipped: ${message}`)
    })
    if (!job) continue
    context.output.line(await describe(job, grid))
    if (job.interruption === 'frozen' || job.interruption === 'out-of-contact')
      context.output.progress(
        `${shortId(id)} is on a machine that is out of contact, so this has yet to take effect there; see \`roost why ${shortId(id)}\``,
        'warning',
      )
    jobs.push({ id, state: job.state })
  }
  context.output.document({ jobs })
}

/** Reads the JSON body of a request from the web console. Throws `USAGE` if it does not match the schema. */
export async function readActionRequest<Body>(request: Request, schema: z.ZodType<Body>): Promise<Body> {
  const result = schema.safeParse(await request.json().catch(() => undefined))
  if (result.success) return result.data
  const [issue] = result.error.issues
  throw new RoostError('USAGE', `${issue?.path.join('.') || 'the request'}: ${issue?.message}`, {
    hint: 'correct it and try again',
  })
}
