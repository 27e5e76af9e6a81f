import { RoostError } from '../../../overlay/index.ts'
import type { SendToUnit } from '../../execution/index.ts'
import { boundedJson } from '../http/index.ts'
import type { ControllerClient } from './controller-client.ts'

/** The size limit for a reply. The largest is a list of changed files, with about 200 bytes for each. */
const REPLY_BYTES_MAX = 64 * 1024 ** 2

/** Returns a function that sends srun's requests to units on other nodes. */
export function stepSender(peers: Pick<ControllerClient, 'ask'>): SendToUnit {
  return async (node, unitId, message, ended) => {
    const headers = { 'content-type': 'application/json' }
    // A signal of its own keeps the request's listeners off one that lasts as long as the unit.
    const init = { method: 'POST', headers, body: JSON.stringify(message), signal: AbortSignal.any([ended]) }
    const response = await peers.ask(node, `/units/${unitId}/steps`, init)
    return boundedJson(response, REPLY_BYTES_MAX).catch((cause: unknown) => {
      throw cause instanceof RoostError ? cause : new RoostError('CONNECTION_LOST', 'the reply was cut off', { cause })
    })
  }
}
