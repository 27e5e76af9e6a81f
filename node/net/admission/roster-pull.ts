import type { Connection, Stream } from '@libp2p/interface'
import { RoostError, ROSTER_MESSAGE_BYTES_MAX, type Plain } from '../../../overlay/index.ts'
import { SETUP_TIMEOUT_MS, type Admission } from '../base/index.ts'
import { Exchange } from '../framing/index.ts'

/**
 * Fetches a page of the peer's roster during admission, with one request and one reply per stream. The gate does not
 * cover it, because a node may need the page to recognise the peer. `Admission.answerPull` checks the caller.
 */
export const ROSTER_PULL_PROTOCOL = '/roost/roster-pull/1'

const LIMITS = { messageBytesMax: ROSTER_MESSAGE_BYTES_MAX, timeoutMs: SETUP_TIMEOUT_MS }

export async function askPull(connection: Connection, request: Plain): Promise<unknown> {
  const options = { signal: AbortSignal.timeout(SETUP_TIMEOUT_MS), runOnLimitedConnection: true }
  const stream = await connection.newStream(ROSTER_PULL_PROTOCOL, options).catch((cause: unknown) => {
    throw new RoostError('CONNECTION_LOST', "cannot fetch the peer's roster", { cause })
  })
  const exchange = new Exchange(stream, LIMITS)
  try {
    exchange.write(request)
    return await exchange.read()
  } finally {
    exchange.close()
  }
}

/** Handles a stream from any peer. Never rejects. */
export async function answerPull(stream: Stream, { remotePeer }: Connection, admission: Admission): Promise<void> {
  const exchange = new Exchange(stream, LIMITS)
  try {
    if (!admission.answerPull) throw new RoostError('NOT_ADMITTED', 'this node has no roster')
    exchange.write(admission.answerPull(remotePeer.toString(), await exchange.read()))
    exchange.close()
  } catch (thrown) {
    exchange.refuse(thrown)
  }
}
