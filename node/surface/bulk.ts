import { on } from 'node:events'
import { ServerResponse, type IncomingMessage } from 'node:http'
import { disposerOf, free, RoostError } from '../../overlay/index.ts'

/** Bodies of gigabytes, in and out, that leave nothing to the garbage collector. */

/** Chunks of up to 64 KiB that wait for their reader; then the sender waits. */
const WAITING_COUNT_MAX = 16

/** A request's body as it comes; each chunk is gone when the next is asked for. `CONNECTION_LOST` where it breaks off. */
export async function* chunksOf(incoming: IncomingMessage): AsyncGenerator<Uint8Array, void, void> {
  const options = { close: ['end', 'close'], highWaterMark: WAITING_COUNT_MAX }
  let cause: unknown
  try {
    for await (const [chunk] of incoming.destroyed ? [] : on(incoming, 'data', options)) {
      yield chunk as Buffer
      free(chunk as Buffer)
    }
  } catch (thrown) {
    cause = thrown
  }
  if (!incoming.readableEnded) throw new RoostError('CONNECTION_LOST', 'the request broke off', { cause })
}

/** Disposes of chunks that are `Disposable` once they are written. For sockets of the system alone: other streams say so while they still hold them. */
export class DisposingResponse<Request extends IncomingMessage = IncomingMessage> extends ServerResponse<Request> {
  override write(chunk: object, ...rest: any[]): boolean {
    return rest.length > 0 ? super.write(chunk, ...rest) : super.write(chunk, disposerOf(chunk))
  }
}
