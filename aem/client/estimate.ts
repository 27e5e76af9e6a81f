import type { CommandContext } from '../../overlay/contract/index.ts'
import type { Plain } from '../../overlay/index.ts'
import { readDescription, volumesOf } from '../protocol/index.ts'
import type { Prospect } from '../service/index.ts'
import { requestJson } from './job-api.ts'
import { withQueue } from './queues.ts'
import { withReservation } from './reservation-name.ts'

/** Estimates the start of a job without submitting it. Throws if the grid would refuse it, or lacks one of its volumes. */
export async function estimateJob(context: CommandContext, raw: Plain): Promise<Prospect> {
  const description = await withQueue(context, await withReservation(context, raw))
  for (const volume of volumesOf(readDescription(description)))
    await (await context.fetch(`http://roost/xfs/volumes/${encodeURIComponent(volume)}`)).json()
  const headers = { 'content-type': 'application/json' }
  return requestJson<Prospect>(context, '/estimate', { method: 'POST', headers, body: JSON.stringify({ description }) })
}
