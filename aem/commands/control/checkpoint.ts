import { RoostError, type Plain } from '../../../overlay/index.ts'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { sizeText } from '../../../lib/terminal/index.ts'
import { canContinue, isFinal, type JobDescription } from '../../protocol/index.ts'
import type { Job } from '../../service/index.ts'
import {
  fetchNode,
  findJob,
  findJobs,
  jobEvents,
  readingHeaders,
  requestJson,
  sendJobAction,
  sendJobActionToAll,
  shortId,
  showJob,
  submitDescription,
  withUpdates,
} from '../../client/index.ts'
import { recallExported, rememberExported } from '../exported-variables.ts'

/**
 * `roost job checkpoint JOB...`: returns once all checkpoints are stored. If one fails, the command fails and the job keeps
 * running.
 */
export async function checkpoint(
  context: CommandContext,
  names: readonly string[],
  { reason }: { readonly reason?: string },
): Promise<void> {
  const found = await findJobs(context, names)
  const jobs: { id: string; checkpoint?: number }[] = []
  for (const {
    grid,
    job: { id },
  } of found) {
    const job = await sendJobAction(grid, 'checkpoint', { id, reason })
    if (job.array) context.output.line(`checkpointing the running elements of ${shortId(id)}`)
    jobs.push(job.array ? { id } : { id, checkpoint: await waitForCheckpoint(grid, job) })
  }
  context.output.document({ jobs })
}

/** `roost job migrate JOB [--to NODE]`: returns once the checkpoint is stored and the job is leaving its nodes. */
export async function migrate(
  context: CommandContext,
  name: string,
  { to: node, reason }: { readonly to?: string; readonly reason?: string },
): Promise<void> {
  const { id } = await findJob(context, name)
  const to = node === undefined ? undefined : (await fetchNode(context, node)).id
  const job = await sendJobAction(context, 'migrate', { id, to, reason })
  const number = job.array ? undefined : await waitForCheckpoint(context, job)
  context.output.line(`${shortId(id)} is migrating`)
  context.output.document({ jobs: [{ id, ...(number !== undefined && { checkpoint: number }) }] })
}

/**
 * `roost job restart JOB [--from CHECKPOINT]`: restarts from a checkpoint. A finished job is resubmitted, and the new id is
 * printed.
 */
export async function restart(
  context: CommandContext,
  name: string,
  { from }: { readonly from?: number },
): Promise<void> {
  if (Number.isNaN(from)) throw new RoostError('USAGE', '--from must be a checkpoint number from `roost show JOB`')
  const job = await showJob(context, name)
  if (isFinal(job.state)) return resubmitFromCheckpoint(context, job, from)
  const describe = ({ id, reason }: Job): string => `${shortId(id)}: ${reason}`
  await sendJobActionToAll(context, 'restart', { names: [job.id], checkpoint: from, describe })
}

/** Submits a copy of a finished job that starts from one of its checkpoints. */
async function resubmitFromCheckpoint(context: CommandContext, job: Job, from: number | undefined): Promise<void> {
  const { id, state, checkpoints } = job
  const chosen = checkpoints?.kept.findLast(({ number, snapshots }) => !snapshots && number === (from ?? number))
  if (chosen === undefined || job.array || id.includes('_'))
    throw new RoostError('CONFLICT', `cannot restart job ${shortId(id)} (${state}): no such checkpoint`, {
      hint:
        state === 'timeout' && job.description && canContinue(job.description as JobDescription)
          ? `continue from its files with \`roost rerun ${shortId(id)}${job.array ? ' --failed' : ''}\``
          : 'list its checkpoints with `roost show JOB`; if it has none, submit it again',
    })
  const headers = await readingHeaders(context, id)
  const written = await requestJson<Readonly<Record<string, Plain>>>(context, `/jobs/${id}/description`, { headers })
  const { after: _after, stage, checkpoint: plan, ...fields } = withUpdates(written, await showJob(context, id))
  // The checkpoint already contains the input files.
  const { in: _in, ...staged } = (stage ?? {}) as Readonly<Record<string, Plain>>
  const raw = {
    ...fields,
    nodes: chosen.unitsCount,
    stage: staged,
    checkpoint: { ...(typeof plan === 'object' && plan), from: `${id}/${chosen.number}` },
  }
  const secrets = recallExported(context, id)
  const submitted = await submitDescription(context, { raw, inputs: [], secrets })
  await rememberExported(context, submitted.id, secrets)
  context.output.progress(`resuming from checkpoint ${chosen.number} of ${shortId(id)}`)
  context.output.line(submitted.id)
  context.output.document(submitted)
}

/** Waits for the checkpoint in progress and returns its number. */
async function waitForCheckpoint(context: CommandContext, { id, lastNumber, checkpoints }: Job): Promise<number> {
  const number = checkpoints!.lastNumber
  const kept = checkpoints!.kept.find((one) => one.number === number)
  if (kept) return number
  for await (const event of jobEvents(context, id, { from: lastNumber + 1, follow: true })) {
    if (event.type === 'checkpointed' && event.checkpoint === number) {
      context.output.line(`checkpoint ${number} of ${shortId(id)}: ${sizeText(event.bytes)}`)
      return number
    }
    if (event.type === 'checkpoint-failed' && event.checkpoint === number) throw checkpointFailed(id, event.reason)
    if (event.type === 'retrying' || event.type === 'ended') throw checkpointFailed(id, event.reason)
  }
  throw checkpointFailed(id, 'the event stream ended')
}

function checkpointFailed(id: string, reason: string): RoostError {
  return new RoostError('UNIT_FAILED', `checkpoint of job ${shortId(id)} failed: ${reason}`, {
    hint: 'check its state and checkpoints with `roost show JOB`',
  })
}
