import { relayReplySchema, type AskReplica } from '../../notices/index.ts'
import { boundedJson } from '../http/index.ts'
import type { ControllerClient } from './controller-client.ts'

const REPLY_BYTES_MAX = 1_024
const SYNC_TIMEOUT_MS = 5_000
/** Exceeds the minute that a mail command may take. */
const SEND_TIMEOUT_MS = 75_000

/** Returns a function that sends a controller's requests about notifications to the other replicas of a job's log. */
export function noticeRelay(peers: Pick<ControllerClient, 'ask'>): AskReplica {
  return async (node, jobId, request) => {
    const response = await peers.ask(node, `/jobs/${jobId}/notifications`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(request),
      signal: AbortSignal.timeout(request.send === undefined ? SYNC_TIMEOUT_MS : SEND_TIMEOUT_MS),
    })
    return relayReplySchema.parse(await boundedJson(response, REPLY_BYTES_MAX))
  }
}
