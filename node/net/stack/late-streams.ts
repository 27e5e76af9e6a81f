import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'

/** The parts of an `@libp2p/yamux` stream that this patch uses. */
interface YamuxStream {
  sendWindowUpdate?(): void
  abort(error: Error): void
}
interface YamuxMuxer {
  onCreateStream?(options: unknown): YamuxStream
}

type MakeFactory<Components> = (components: Components) => StreamMuxerFactory

/** Wraps yamux so that using a connection that is closing causes no uncaught errors. */
export function withLateStreams<Components>(make: MakeFactory<Components>): MakeFactory<Components> {
  return (components) => {
    const factory = make(components)
    return {
      protocol: factory.protocol,
      createStreamMuxer(connection) {
        const muxer = factory.createStreamMuxer(connection)
        abortLateStreams(muxer)
        abortWithoutGoodbye(muxer)
        return muxer
      },
    }
  }
}

/**
 * Aborts a new stream if its connection has just closed, so that the opener sees the error. Yamux announces a stream in
 * a separate microtask, where the error would otherwise be uncaught.
 */
function abortLateStreams(muxer: StreamMuxer): void {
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
        stream.abort(new Error('the connection is closed', { cause }))
      }
    }
    return stream
  }
}

/**
 * Lets a muxer abort on a connection that is closing. Yamux would fail to send its last frame and throw, and the
 * connection itself would not be aborted.
 */
function abortWithoutGoodbye(muxer: StreamMuxer): void {
  const abort = muxer.abort.bind(muxer)
  muxer.abort = (reason) => {
    try {
      abort(reason)
    } catch {
      // The streams have been aborted, and the peer will see the connection end.
    }
  }
}
