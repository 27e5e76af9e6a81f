import { asRoostError, RoostError, type Crypto, type PeerId } from '../../../overlay/index.ts'
import { patternsFault } from '../../execution/index.ts'
import {
  jobIdOf,
  malformedJob,
  VerifiedSubmission,
  volumesOf,
  type LogGroups,
  type CheckStatement,
  type JobDescription,
  type JobAgent,
  type JobView,
} from '../../protocol/index.ts'
import type { InputFiles } from '../../data/store/index.ts'
import type { FolderService } from '../folders/index.ts'
import type { SubmittedForm } from '../http/index.ts'
import type { ApiDependencies } from './context.ts'

export interface SubmitDependencies extends Pick<ApiDependencies, 'policyOf' | 'inputReplication' | 'controllers'> {
  readonly agent: JobAgent
  readonly inputs: InputFiles
  readonly folders: Pick<FolderService, 'keep'>
  readonly check: CheckStatement
  readonly crypto: Pick<Crypto, 'hash'>
  readonly self: PeerId
  readonly logGroups: LogGroups
  /** Whether this node can access volumes. */
  readonly hasVolumes: boolean
}

/**
 * Stores the input files and accepts the job. Both are on disk when this resolves. Submission is idempotent: the same
 * signed request, or the same job with the same key, returns the existing job.
 */
export async function submitJob(
  form: SubmittedForm,
  verified: VerifiedSubmission,
  dependencies: SubmitDependencies,
  { isInterim = false } = {},
): Promise<JobView> {
  const { agent, inputs, crypto, logGroups } = dependencies
  const jobId = jobIdOf(form.statement, crypto)
  const { inputs: files, controller: origin, description } = verified.submission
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
  const leftOut: PeerId[] = []
  const replicate = async (copy: (replicas: readonly PeerId[]) => Promise<void>): Promise<void> => {
    if (isInterim) await copy([])
    else leftOut.push(...(await logGroups.copyToReplicas(origin, copy)))
  }
  // A job that resumes from a checkpoint finds its folder there.
  if (description.stage.snapshot && !description.checkpoint?.from)
    await replicate((replicas) => dependencies.folders.keep(form.statement, replicas))
  await inputs.write(jobId, files, bytesByName(files, form))
  if (files.length > 0 && !isInterim) await replicate((replicas) => dependencies.inputReplication.copy(form, replicas))
  try {
    const view = await agent.submit(verified, { isInterim })
    logGroups.copyLater(origin, leftOut, [jobId])
    return view
  } catch (thrown) {
    const error = asRoostError(thrown)
    // If the outcome is uncertain, the job may exist and need its files. The sweep at the next start removes orphans.
    if (error.certain && agent.view(jobId) === undefined) await inputs.remove(jobId)
    else logGroups.copyLater(origin, leftOut, [jobId])
    throw error
  }
}

/**
 * Rejects descriptions that can never be satisfied. This is not part of the parser, which must still read the logs of
 * jobs that were accepted without these checks.
 */
function requireFeasible({ arrangement, nodes, stage }: JobDescription): void {
  if ((arrangement?.placesMin ?? 0) > nodes)
    throw malformedJob(['spread', 'min'], `must not exceed the number of nodes (${nodes})`)
  const fault = patternsFault(stage.out)
  if (fault !== undefined) throw malformedJob(['stage', 'out'], fault)
}

/** Stores the input files of a job that another node is about to accept. `permit` throws to refuse them. */
export async function copyInputs(
  form: SubmittedForm,
  { inputs, check, crypto }: Pick<SubmitDependencies, 'inputs' | 'check' | 'crypto'>,
  permit: (origin: PeerId) => void,
): Promise<void> {
  const { inputs: files, controller } = VerifiedSubmission.verify(form.statement, check).submission
  permit(controller)
  await inputs.write(jobIdOf(form.statement, crypto), files, bytesByName(files, form))
}

function bytesByName(
  files: readonly { readonly name: string; readonly sha256: string }[],
  form: SubmittedForm,
): ReadonlyMap<string, Uint8Array> {
  return new Map(files.flatMap(({ name, sha256 }) => (form.files.has(sha256) ? [[name, form.files.get(sha256)!]] : [])))
}
