import type { Connection, Stream } from '@libp2p/interface'
import { RoostError, ROSTER_MESSAGE_BYTES_MAX, type Plain } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS, type Admission } from '../base/index.ts'
import { answerOnce, askOnce, type RequestProtocol } from '../framing/index.ts'

/**
 * Fetches a page of the peer's roster during admission, with one request and one reply per stream. The gate does not
 * cover it, because a node may need the page to recognise the peer. `Admission.answerPull` checks the caller.
 */
export const ROSTER_PULL_PROTOCOL = '/roost/roster-pull/1'

const PULL: RequestProtocol = {
  id: ROSTER_PULL_PROTOCOL,
  messageBytesMax: ROSTER_MESSAGE_BYTES_MAX,
  timeoutMs: SETUP_TIMEOUT_MS,
  failure: "cannot fetch the peer's roster",
}

export function askPull(connection: Connection, request: Plain): Promise<unknown> {
  return askOnce(connection, PULL, request)
}

/** Handles a stream from any peer. Never rejects. */
export function answerPull(stream: Stream, { remotePeer }: Connection, admission: Admission): Promise<void> {
  return answerOnce(stream, PULL, async (read) => {
    if (!admission.answerPull) throw new RoostError('NOT_ADMITTED', 'this node has no roster')
    return admission.answerPull(remotePeer.toString(), await read())
  })
}
