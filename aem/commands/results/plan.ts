import { resolve } from 'node:path'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { isJobId, submittedIdOf } from '../../protocol/index.ts'
import type { ResultUnit } from '../../data/results/index.ts'
import type { ResultPlan } from '../../service/index.ts'
import { jobName, readingHeaders, requestJson } from '../../client/index.ts'

/** Finds the units of a job that may have results. Throws `DENIED` unless the user owns the job. */
export async function findPlan(context: CommandContext, name: string, attempt?: number): Promise<ResultPlan> {
  const plan = await requestPlan(context, jobName(context, name), attempt)
  if (plan.outputs !== undefined) return plan
  throw new RoostError('DENIED', `only its owner may read the description and output of job ${plan.id}`, {
    hint: 'see its owner and state with `roost show JOB`',
  })
}

async function requestPlan(context: CommandContext, text: string, attempt: number | undefined): Promise<ResultPlan> {
  const id = isJobId(submittedIdOf(text)) ? text : (await requestJson<ResultPlan>(context, `/jobs/${text}/results`)).id
  const query = attempt === undefined ? '' : `?attempt=${attempt}`
  const plan = await requestJson<ResultPlan>(context, `/jobs/${id}/results${query}`, {
    headers: await readingHeaders(context, id),
  })
  const { ROOST_SUBMITS_AS: isInParent, ROOST_SANDBOX: sandbox } = process.env
  if (!isInParent || !plan.folder?.directory) return plan
  // A job hears this from its controller, which must not direct files to any place outside the sandbox.
  return {
    ...plan,
    folder: { ...plan.folder, isLocal: `${resolve(plan.folder.directory)}/`.startsWith(`${sandbox}/`) },
  }
}

/** Returns the error for a plan that was rebuilt from backups and lacks some units. */
export function missingUnitsError({ missingCount, id }: ResultPlan): RoostError | undefined {
  if (!missingCount) return undefined
  return new RoostError(
    'RESULTS_UNAVAILABLE',
    `the log of job ${id} is unavailable, and this node has no backup of ${missingCount} of its units`,
    { hint: 'start the node at which the job was submitted, and try again' },
  )
}

/** Returns the subdirectory that keeps a unit's results apart from the others'. It is empty for a job's only unit. */
export function unitDirectory({ unitsCount }: ResultPlan, { element, index }: ResultUnit): string {
  return [element ?? [], unitsCount > 1 ? index : []].flat().join('/')
}

/** Returns a job's plan, or undefined if it belongs to another user. */
export function ownPlan(context: CommandContext, id: string): Promise<ResultPlan | undefined> {
  return findPlan(context, id).catch((thrown: unknown) => {
    if (asRoostError(thrown).code === 'DENIED') return undefined
    throw thrown
  })
}
