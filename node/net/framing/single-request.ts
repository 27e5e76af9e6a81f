// Streams that carry one request and one reply.
import type { Connection, Stream } from '@libp2p/interface'
import { RoostError, type Plain } from '../../../overlay/index.ts'
import { Exchange, type ExchangeLimits } from './exchange.ts'

export interface RequestProtocol extends ExchangeLimits {
  readonly id: string
  /** The message of the `CONNECTION_LOST` for a stream that cannot be opened. */
  readonly failure: string
}

/** Sends a request on a new stream, even over a relay, and returns the unchecked reply. */
export async function askOnce(connection: Connection, protocol: RequestProtocol, request: Plain): Promise<unknown> {
  const options = { signal: AbortSignal.timeout(protocol.timeoutMs), runOnLimitedConnection: true }
  const stream = await connection.newStream(protocol.id, options).catch((cause: unknown) => {
    throw new RoostError('CONNECTION_LOST', protocol.failure, { cause })
  })
  const exchange = new Exchange(stream, protocol)
  try {
    exchange.write(request)
    return await exchange.read()
  } finally {
    exchange.close()
  }
}

/** Sends the peer what `answer` returns or throws. That can refuse before it reads the request. Never rejects. */
export async function answerOnce(
  stream: Stream,
  limits: ExchangeLimits,
  answer: (read: () => Promise<unknown>) => Promise<Plain>,
): Promise<void> {
  const exchange = new Exchange(stream, limits)
  try {
    exchange.write(await answer(() => exchange.read()))
    exchange.close()
  } catch (thrown) {
    exchange.refuse(thrown)
  }
}
