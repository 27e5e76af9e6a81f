import { realpath } from 'node:fs/promises'
import { resolve } from 'node:path'
import { volumeLocationOf } from '../../../lib/common/index.ts'
import { SEND_FOLDER_ACTION } from '../../data/folders/index.ts'
import { isSystemDirectory, mergeFields, type JobFields } from '../../protocol/index.ts'
import type { Why } from '../../service/index.ts'
import { callDaemon, type FolderContext, type FolderJob } from './folder-job.ts'

/**
 * Returns the fields that run a job in its submit directory if that is in a mounted volume. Its nodes mount the same part
 * of the volume at the same path.
 */
export async function mountedFields({ output }: FolderContext, job: FolderJob): Promise<JobFields | undefined> {
  const { stage, container, mounts = [] } = job.description
  if (stage.here !== true) return undefined
  const directory = await realpath(job.directory).catch(() => job.directory)
  const mount = volumeLocationOf(directory)?.mount
  if (!mount) return undefined
  const obstacle = isSystemDirectory(mount.directory)
    ? `nodes cannot mount it at ${mount.directory}`
    : stage.in.some((name) => name === container)
      ? 'its image is one of its files'
      : obstacleIn(job)
  if (obstacle !== undefined) {
    output?.progress(`${directory} is in a mounted volume, but the job gets a copy: ${obstacle}`, 'warning')
    return undefined
  }
  const from = `${mount.volume}:${mount.path}`
  output?.progress(
    `running in place: the job's nodes mount ${from} at ${mount.directory}`,
    undefined,
    `${directory} mounted`,
  )
  const isListed = mounts.some((one) => one.directory === mount.directory && `${one.volume}:${one.path}` === from)
  return {
    stage: { directory, mounted: true },
    mounts: isListed ? [] : [{ from, at: mount.directory, 'read-only': mount.isReadOnly }],
  }
}

/** Returns the `stage` fields that run a job in its submit directory on a shared file system, or undefined if it needs a copy. */
export async function inPlaceFields(context: FolderContext, job: FolderJob): Promise<JobFields | undefined> {
  if (job.description.stage.here !== true || volumeLocationOf(job.directory)) return undefined
  const { shared } = (await callDaemon(context, `/folders/shared?directory=${encodeURIComponent(job.directory)}`)) as {
    shared?: { name: string; directory: string }
  }
  if (shared === undefined) return undefined
  const { signer: user } = await context.sign(SEND_FOLDER_ACTION, {})
  const stage = { directory: shared.directory, shared: { name: shared.name, user } }
  const obstacle =
    obstacleInView(job) ?? obstacleIn(job) ?? (await obstacleInGrid(context, mergeFields(job.raw, { stage })))
  if (obstacle === undefined) {
    context.output?.progress(
      `running in place: ${job.directory} is on a shared file system`,
      undefined,
      `${job.directory} shared`,
    )
    return stage
  }
  context.output?.progress(
    `${job.directory} is on a shared file system, but the job gets a copy: ${obstacle}`,
    'warning',
  )
  return undefined
}

function obstacleInView({ description: { isolate, container, mounts } }: FolderJob): string | undefined {
  if (isolate || container !== undefined) return 'isolated units and containers cannot see it'
  return mounts?.some(({ directory }) => !directory.startsWith('/'))
    ? 'it mounts a volume at a relative path'
    : undefined
}

function obstacleIn({ description, inputs, directory }: FolderJob): string | undefined {
  const { checkpoint, stage } = description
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
