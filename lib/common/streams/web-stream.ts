import type { Readable } from 'node:stream'

/**
 * Converts a Node.js stream to a web stream whose cancellation destroys it. `Readable.toWeb` throws an uncatchable error
 * if it is cancelled just after a read, as when a client hangs up.
 */
export function toWebStream(source: Readable): ReadableStream<Uint8Array> {
  const chunks: AsyncIterator<Uint8Array> = source[Symbol.asyncIterator]()
  return new ReadableStream({
    start: (controller) => void source.on('error', (error) => controller.error(error)),
    async pull(controller) {
      const { done, value } = await chunks.next()
      if (done) controller.close()
      else controller.enqueue(value)
    },
    cancel: () => void source.destroy(),
  })
}
