import { asRoostError, RoostError, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { patternsFault } from '../../execution/index.ts'
import {
  jobIdOf,
  malformedJob,
  type VerifiedSubmission,
  volumesOf,
  type LogGroups,
  type CheckStatement,
  type JobDescription,
  type JobAgent,
  type JobView,
} from '../../protocol/index.ts'
import type { InputFiles } from '../../data/store/index.ts'
import type { SubmittedForm } from '../http/index.ts'
import type { ApiDependencies } from './context.ts'

export interface SubmitDependencies extends Pick<ApiDependencies, 'policyOf' | 'inputKeeper' | 'controllers'> {
  readonly agent: JobAgent
  readonly inputs: InputFiles
  readonly check: CheckStatement
  readonly crypto: Pick<Crypto, 'hash'>
  readonly self: PeerId
  readonly logGroups: LogGroups
  /** Whether this node can access volumes. */
  readonly hasVolumes: boolean
}

/**
 * Stores the inputs, unless `keepers` have them already, and accepts the job. Both are on disk when this resolves.
 * Submission is idempotent: the same signed request, or the same job with the same key, returns the existing job.
 */
export async function submitJob(
  form: SubmittedForm,
  verified: VerifiedSubmission,
  dependencies: SubmitDependencies,
  { isInterim = false, keepers }: { isInterim?: boolean; keepers?: readonly PeerId[] | undefined } = {},
): Promise<JobView> {
  const { agent, inputs, inputKeeper, crypto } = dependencies
  const jobId = jobIdOf(form.statement, crypto)
  const { description } = verified.submission
  const [volume] = volumesOf(description)
  if (volume !== undefined && !dependencies.hasVolumes)
    throw new RoostError(
      'JOB_FIELD_UNSUPPORTED',
      `stage: this node cannot use ${volume}:/ because it does not run the file plugin`,
      {
        hint: 'submit the job at a node where `roost fs ls` lists the volume',
      },
    )
  requireFeasible(description)
  const submitted = await agent.submitted(verified)
  if (submitted) return submitted
  dependencies.policyOf({ owner: verified.owner, description }).require()
  const stored = keepers ?? (await inputKeeper.keep(form, verified, { isAlone: isInterim }))
  try {
    return await agent.submit(verified, { isInterim, keepers: stored })
  } catch (thrown) {
    const error = asRoostError(thrown)
    // If the outcome is uncertain, the job may exist and need its files. The sweep removes orphans.
    if (error.certain && !keepers && agent.view(jobId) === undefined) await inputs.remove(jobId)
    throw error
  }
}

/**
 * Rejects descriptions that can never be satisfied. This is not part of the parser, which must still read the logs of
 * jobs that were accepted without these checks.
 */
export function requireFeasible({ arrangement, nodes, stage }: JobDescription): void {
  if ((arrangement?.placesMin ?? 0) > nodes)
    throw malformedJob(['spread', 'min'], `must not exceed the number of nodes (${nodes})`)
  const fault = patternsFault(stage.out)
  if (fault !== undefined) throw malformedJob(['stage', 'out'], fault)
}
