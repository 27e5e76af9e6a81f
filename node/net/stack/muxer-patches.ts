import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'

type MakeFactory<Components> = (components: Components) => StreamMuxerFactory

/** Wraps a muxer factory so that each connection's muxer is patched before use. */
export function patchMuxers<Components>(
  make: MakeFactory<Components>,
  patches: readonly ((muxer: StreamMuxer) => void)[],
): MakeFactory<Components> {
  return (components) => {
    const factory = make(components)
    return {
      protocol: factory.protocol,
      createStreamMuxer(connection) {
        const muxer = factory.createStreamMuxer(connection)
        for (const patch of patches) patch(muxer)
        return muxer
      },
    }
  }
}
