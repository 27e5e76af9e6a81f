import type { StreamMuxer } from '@libp2p/interface'

/** What is used of a stream of `@libp2p/yamux`, and of who makes it. */
interface YamuxStream {
  sendWindowUpdate?(): void
  abort(error: Error): void
}
interface YamuxMuxer {
  onCreateStream?(options: unknown): YamuxStream
}

/**
 * Yamux tells the other side of a new stream in a microtask of its own, and throws there, at nobody, where the connection has ended meanwhile. With this the
 * stream is aborted instead, which whoever has opened it hears.
 */
export function abortLateStreams(muxer: StreamMuxer): void {
  const yamux = muxer as YamuxMuxer
  const { onCreateStream } = yamux
  if (!onCreateStream) return
  yamux.onCreateStream = (options) => {
    const stream = onCreateStream.call(yamux, options)
    const { sendWindowUpdate } = stream
    stream.sendWindowUpdate = () => {
      try {
        sendWindowUpdate?.call(stream)
      } catch (cause) {
        stream.abort(new Error('the connection has ended', { cause }))
      }
    }
    return stream
  }
}
