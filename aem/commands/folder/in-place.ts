import { resolve } from 'node:path'
import { SEND_FOLDER_ACTION } from '../../folders/index.ts'
import { mergeFields, type JobFields } from '../../protocol/index.ts'
import type { Why } from '../../service/index.ts'
import { callDaemon, type FolderContext, type FolderJob } from './folder-job.ts'

/** Returns the `stage` fields that run a job in its submit directory, or undefined if it needs a copy. */
export async function inPlaceFields(context: FolderContext, job: FolderJob): Promise<JobFields | undefined> {
  if (job.description.stage.here !== true) return undefined
  const { shared } = (await callDaemon(context, `/folders/shared?directory=${encodeURIComponent(job.directory)}`)) as {
    shared?: { name: string; directory: string }
  }
  if (shared === undefined) return undefined
  const { signer: user } = await context.sign(SEND_FOLDER_ACTION, {})
  const stage = { directory: shared.directory, shared: { name: shared.name, user } }
  const obstacle = obstacleIn(job) ?? (await obstacleInGrid(context, mergeFields(job.raw, { stage })))
  if (obstacle === undefined) {
    context.output?.progress(`running in place: ${job.directory} is on a shared file system`)
    return stage
  }
  context.output?.progress(
    `${job.directory} is on a shared file system, but the job gets a copy: ${obstacle}`,
    'warning',
  )
  return undefined
}

function obstacleIn({ description, inputs, directory }: FolderJob): string | undefined {
  const { isolate, container, checkpoint, stage } = description
  if (isolate || container !== undefined) return 'isolated units and containers cannot see it'
  if (checkpoint) return 'checkpoints save only the sandbox'
  if (stage.results?.length) return 'it starts from the results of a job that ran in a copy'
  if (
    stage.from ||
    stage.to ||
    stage.upload?.length ||
    inputs.some(({ name, file }) => resolve(file) !== resolve(directory, name))
  )
    return 'it stages other files in or out'
  return undefined
}

async function obstacleInGrid(context: FolderContext, description: JobFields): Promise<string | undefined> {
  const { matchingCount, wantedCount } = (await callDaemon(context, '/why', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: Buffer.from(JSON.stringify({ description })),
  })) as Why
  return matchingCount < wantedCount ? 'too few of the nodes that share it can run the job' : undefined
}
