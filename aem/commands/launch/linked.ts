import type { CommandContext } from '../../../overlay/contract/index.ts'
import type { JobText } from '../../description/index.ts'
import { readDescription, type JobFields } from '../../protocol/index.ts'
import type { Plan } from './plan.ts'
import type { Prospect } from '../../service/index.ts'

/** Submits one job as `roost submit` would, resolving its references to other jobs. Returns its id. */
export async function submitLinked(context: CommandContext, plan: Plan): Promise<string> {
  const [{ orderJobs }, { checked }, { submitInOrder }] = await Promise.all([
    import('../../description/index.ts'),
    import('./plan.ts'),
    import('./submit.ts'),
  ])
  const { raw } = checked(plan)
  const job = textOf(raw)
  const accepted = await submitInOrder(context, orderJobs([job]), {
    // As with the flag, an unknown dependency is not reported as a mistake in a file.
    dependency: '',
    rawOf: () => raw,
    submissionOf: (_, linked) => ({ ...plan, raw: linked as JobFields }),
  })
  return accepted.get(job)!.id
}

/** Estimates one job's start as `roost submit --grids` would. */
export async function estimateLinked(context: CommandContext, raw: JobFields): Promise<Prospect> {
  const [{ orderJobs }, { estimateAll }] = await Promise.all([
    import('../../description/index.ts'),
    import('./submit.ts'),
  ])
  return (await estimateAll(context, orderJobs([textOf(raw)])))[0]!
}

function textOf(raw: JobFields): JobText {
  return { raw, description: readDescription(raw), notes: [], placed: (error) => error }
}
