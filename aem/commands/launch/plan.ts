import { hash } from 'node:crypto'
import { encode } from 'cborg'
import { RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import {
  commandForItem,
  commandForRow,
  isFinal,
  readDescription,
  RUN_LABELS,
  withoutSecrets,
  type InputFile,
  type JobDescription,
  type JobFields,
} from '../../protocol/index.ts'
import {
  refuseStrayPlaceholders,
  shortId,
  submitDescription,
  warnIfUnderReplicated,
  withReservation,
  type Submittable,
  type SubmittedJob,
} from '../../client/index.ts'
import { isSafeName } from '../../data/disk/index.ts'
import type { JobOptions } from '../job-options.ts'
import { readHistory, writeHistory } from '../history.ts'
import { rememberSources, sourcesFor, sourcesOf, workingDirectory, type JobSources } from '../job-sources.ts'
import { rememberExported } from '../exported-variables.ts'
import { latestRunOf, recordRerun, type Repetition } from '../runs.ts'
import type { PastJob } from './past-job.ts'
import { findIfKnown } from './rerun-links.ts'
import type { StagingOptions } from './staging-options.ts'

/** A job that is ready to be submitted. */
export interface Plan extends Submittable {
  readonly raw: JobFields
  /** The items of `each`, as they are shown. */
  readonly items?: readonly string[] | undefined
  /** Set if the job was made from local files. */
  readonly recipe?: Recipe | undefined
  /** The path and query to open in a browser, on the job's first forwarded port. */
  readonly page?: string
  readonly repeats?: Repetition
  /** The secrets that the job inherits from the shell. Unlike others, they are kept for a rerun. */
  readonly exported?: Plan['secrets']
}

/** The command line behind a job. It stays on this machine, so that `roost rerun` can read the same files again. */
export interface Recipe {
  readonly directory: string
  readonly options: JobOptions & StagingOptions
  readonly source:
    | { readonly words: readonly string[] }
    /** `position` counts the jobs in the file from 0. */
    | { readonly file: string; readonly position: number; readonly modifiedMs: number }
  /** The digest of the variables that were signed. Earlier releases did not record it. */
  readonly variables?: string | undefined
}

/** Returns the plan if it describes a valid job, and throws otherwise. */
export function checked(plan: Plan): Plan {
  const { run, each, array, labels } = readDescription(plan.raw)
  if (!array && labels[RUN_LABELS.results] !== undefined)
    throw new RoostError('USAGE', '--results requires --each, --each-line, --each-row, --commands or --array', {
      hint: 'to fetch a single job into a directory, use `roost get JOB --to DIRECTORY`',
    })
  if (!isSafeName(labels[RUN_LABELS.results] ?? 'none'))
    throw new RoostError('USAGE', `results: ${labels[RUN_LABELS.results]} is not a plain path inside the folder`, {
      hint: 'name a directory such as `out`, without `.`, `..` or a final slash',
    })
  refuseStrayPlaceholders(plan.raw)
  const columns = each?.columns
  if (columns) commandForRow(run, { columns, cells: columns.map(() => '0'), index: 1 }, each.argumentsCount)
  else if (each) commandForItem(run, { item: '0', index: 1 }, each.argumentsCount)
  return plan
}

export async function submitPlan(context: CommandContext, plan: Plan): Promise<SubmittedJob> {
  const submitted = await submitAndRemember(context, {
    ...plan,
    raw: (await withReservation(context, plan.raw)) as JobFields,
  })
  warnIfUnderReplicated(context, submitted)
  return submitted
}

/** Submits a job and prints its id, without waiting for it. */
export async function submitDetached(context: CommandContext, plan: Plan): Promise<void> {
  const submitted = await submitPlan(context, plan)
  context.output.document(submitted)
  context.output.line(submitted.id)
}

/** Submits a job, and notes what `roost rerun` needs: its recipe, or else a digest of what was signed. */
export async function submitAndRemember(context: CommandContext, plan: Plan): Promise<SubmittedJob> {
  await warnOfFailedDependencies(context, plan)
  let digest: string | undefined
  let variables: string | undefined
  const submitted = await submitDescription(context, {
    ...plan,
    onSigned(description, inputs) {
      digest = digestOf(description, inputs)
      variables = variablesDigestOf(readDescription(description))
      plan.onSigned?.(description, inputs)
    },
  })
  if (plan.recipe) writeHistory(context, submitted.id, { ...plan.recipe, variables })
  else writeHistory(context, `${submitted.id}.signed`, digest)
  const sources = sourcesOfPlan(context, plan)
  if (sources) rememberSources(context, submitted.id, sources)
  if (submitted.leftOut) writeHistory(context, `${submitted.id}.left-out`, submitted.leftOut)
  await rememberExported(context, submitted.id, plan.exported)
  if (plan.repeats) recordRerun(context, submitted.id, plan.repeats)
  return submitted
}

/** Returns where a job's files come from. A rerun of stored files has the sources of the job that it repeats. */
function sourcesOfPlan(context: CommandContext, plan: Plan): JobSources | undefined {
  const { recipe, repeats, typed, inputs } = plan
  if (repeats && !typed) return sourcesOf(context, repeats.id)
  const directory = recipe?.directory ?? plan.directory ?? (typed && workingDirectory())
  return directory === undefined || directory === '/' ? undefined : sourcesFor({ directory, inputs, fresh: plan.fresh })
}

/** Warns if a job needs the success of one that has failed and been rerun, since its user probably means the rerun. */
async function warnOfFailedDependencies(context: CommandContext, { raw }: Plan): Promise<void> {
  for (const { job: id, on } of readDescription(raw).after ?? []) {
    const latest = latestRunOf(context, id)
    const job = on === 'done' && latest !== id ? await findIfKnown(context, id) : undefined
    if (job && isFinal(job.state) && job.state !== 'done')
      context.output.progress(
        `job ${shortId(id)} ended as ${job.state}, so a dependency on it is never met; depend on its rerun ${shortId(latest)}`,
        'warning',
      )
  }
}

/** Returns whether the grid's copy of a job without a recipe is the one that this machine signed. */
export function wasSignedHere(context: CommandContext, { id, raw, job }: PastJob): boolean {
  return readHistory(context, `${id}.signed`) === digestOf(raw, job.inputs ?? [])
}

export function variablesDigestOf({ env, secrets = [] }: Pick<JobDescription, 'env' | 'secrets'>): string {
  return hash('sha256', encode([env, secrets]))
}

function digestOf(description: Plain, inputs: readonly InputFile[]): string {
  const files = withoutSecrets(inputs).map(({ name, sha256 }) => [name, sha256])
  // CBOR sorts the fields, whose order changes on the way through the grid.
  return hash('sha256', encode([description, files], { ignoreUndefinedProperties: true }))
}

export function recipeOf(context: CommandContext, id: string): Recipe | undefined {
  return readHistory(context, id) as Recipe | undefined
}
