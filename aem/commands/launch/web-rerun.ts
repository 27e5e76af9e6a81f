import { hash } from 'node:crypto'
import { stringify } from 'yaml'
import { z } from 'zod'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { readActionRequest } from '../../client/index.ts'
import { isStillStopping } from './cancelled-run.ts'
import { PAGE_KEY_FIELDS } from './page-key.ts'
import { fetchPastJob } from './past-job.ts'
import { submitPlan } from './plan.ts'
import { planRerun } from './rerun.ts'

const requestSchema = z.object({
  id: z.string().max(64),
  failed: z.boolean().default(false),
  deps: z.boolean().default(true),
  secrets: z.record(z.string(), z.string()).default({}),
  /** The `digest` of the description that the user has seen. Without it, nothing is submitted. */
  confirmed: z.string().optional(),
  ...PAGE_KEY_FIELDS,
})

export interface RerunReply {
  /** The new job's description as YAML. */
  readonly text: string
  readonly digest: string
  /** The secrets whose values the user must enter. */
  readonly secrets: readonly string[]
  /** The new job's id, if it was submitted. */
  readonly id?: string
}

/**
 * Repeats a job with its stored files, like `roost rerun --same`. Only the job's controller vouches for the
 * description, so the user sees it before it is signed.
 */
export async function rerunFromPage(context: CommandContext, request: Request): Promise<RerunReply> {
  const { id, failed, deps, secrets, confirmed, key, isNewKey } = await readActionRequest(request, requestSchema)
  const past = await fetchPastJob(context, id)
  if (past.description.interactive)
    throw new RoostError('USAGE', 'an interactive job needs a terminal', { hint: `use \`roost rerun ${past.id}\`` })
  if (isStillStopping(past.job))
    throw new RoostError('CONFLICT', `the job is still ${past.job.status}, and its rerun must not start beside it`, {
      hint: 'try again when it has ended, or force the cancellation if its machine is gone for good',
    })
  const options = { same: true, deps, ...(failed && { failed }) } as const
  const planned = await planRerun(context, past, options)
  if (typeof planned === 'string') throw new RoostError('CONFLICT', planned, { hint: 'repeat the whole job instead' })
  const text = stringify(planned.plan.raw, { lineWidth: 0 })
  const digest = hash('sha256', text)
  const { exported = {} } = planned.plan
  const needed = (past.description.secrets ?? []).filter((name) => !Object.hasOwn(exported, name))
  if (confirmed === undefined) return { text, digest, secrets: needed }
  if (confirmed !== digest)
    throw new RoostError('CONFLICT', 'the job to repeat has changed since it was shown', {
      hint: 'check it and try again',
    })
  const given = past.description.secrets && { ...exported, ...secrets }
  const submitted = await submitPlan(context, {
    ...planned.plan,
    secrets: given,
    isSelfContained: true,
    ...(key !== undefined && { key, isNewKey, fingerprint: digest }),
  })
  return { text, digest, secrets: needed, id: submitted.id }
}
