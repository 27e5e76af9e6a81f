import type { StreamMuxer, StreamMuxerFactory } from '@libp2p/interface'

type MakeFactory<Components> = (components: Components) => StreamMuxerFactory

/** Has something done to the muxer of each connection, before that is used. */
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
