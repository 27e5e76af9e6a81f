import { ServerResponse, type IncomingMessage } from 'node:http'
import { disposerOf, free, RoostError } from '../../overlay/index.ts'

/** Bodies of gigabytes, in and out, that leave nothing to the garbage collector. */

/** Chunks of up to 64 KiB that wait for their reader; then the sender waits. */
const WAITING_COUNT_MAX = 16

/** A request's body as it comes; each chunk is gone when the next is asked for. `CONNECTION_LOST` where it breaks off. */
export async function* chunksOf(incoming: IncomingMessage): AsyncGenerator<Uint8Array, void, void> {
  // A body that was already consumed would otherwise look like a complete, empty one.
  if (incoming.readableDidRead) throw new RoostError('INTERNAL', 'the request body has already been read')
  // The stream's own iterator joins chunks, and leaves the parts as garbage.
  const waiting: Buffer[] = []
  let woken = Promise.withResolvers<void>()
  const wake = (): void => woken.resolve()
  const take = (chunk: Buffer): void => {
    if (waiting.push(chunk) >= WAITING_COUNT_MAX) incoming.pause()
    wake()
  }
  incoming.on('data', take).on('end', wake).on('close', wake)
  try {
    for (;;) {
      for (let chunk = waiting.shift(); chunk; chunk = waiting.shift()) {
        yield chunk
        free(chunk)
      }
      if (incoming.readableEnded) return
      if (incoming.destroyed) throw new RoostError('CONNECTION_LOST', 'the request broke off')
      woken = Promise.withResolvers()
      incoming.resume()
      await woken.promise
    }
  } finally {
    incoming.off('data', take)
  }
}

/** Disposes of chunks that are `Disposable` once they are written. For sockets of the system alone: other streams say so while they still hold them. */
export class DisposingResponse<Request extends IncomingMessage = IncomingMessage> extends ServerResponse<Request> {
  override write(chunk: object, ...rest: any[]): boolean {
    return rest.length > 0 ? super.write(chunk, ...rest) : super.write(chunk, disposerOf(chunk))
  }
}
