import type { CommandContext } from '../../overlay/contract/index.ts'
import { requireQueue, type NamedQueue, type Plain } from '../../overlay/index.ts'
import { applyQueue, readDescription, type JobFields } from '../protocol/index.ts'
import { requestJson } from './job-api.ts'

/** Fetches the named queues. */
export async function fetchQueues(context: Pick<CommandContext, 'fetch'>): Promise<readonly NamedQueue[]> {
  return (await requestJson<{ queues: NamedQueue[] }>(context, '/queues')).queues
}

/** Adds the current condition and defaults of the queue that a job names, if any. */
export async function withQueue(context: Pick<CommandContext, 'fetch'>, raw: Plain): Promise<Plain> {
  const { queue } = readDescription(raw)
  return queue ? applyQueue(raw as JobFields, requireQueue(await fetchQueues(context), queue.name)) : raw
}
