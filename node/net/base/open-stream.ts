import type { Connection, PeerStore, Stream } from '@libp2p/interface'
import { mismatchError, nameOf } from './versions.ts'
import type { Versions } from './versions.ts'

export interface OpenStreamOptions {
  readonly timeoutMs: number
  readonly maxOutboundStreams?: number
  /** Supplies the protocols that the peer reported through identify. */
  readonly peerStore: PeerStore
  readonly versions: Versions
}

/**
 * Opens a stream for a protocol. If the peer does not support it, throws `PROTOCOL_UNKNOWN` with the versions that it
 * is known to support. Other errors are passed on.
 */
export async function openStream(
  connection: Connection,
  protocol: string,
  { timeoutMs, maxOutboundStreams, peerStore, versions }: OpenStreamOptions,
): Promise<Stream> {
  try {
    return await connection.newStream(protocol, {
      signal: AbortSignal.timeout(timeoutMs),
      runOnLimitedConnection: true,
      ...(maxOutboundStreams !== undefined && { maxOutboundStreams }),
    })
  } catch (thrown) {
    if (!(thrown instanceof Error) || thrown.name !== 'UnsupportedProtocolError') throw thrown
    const known = await peerStore.get(connection.remotePeer).catch(() => undefined)
    const theirs = (known?.protocols ?? []).filter((id) => nameOf(id) === nameOf(protocol)).slice(0, THEIRS_COUNT_MAX)
    const peer = connection.remotePeer.toString()
    if (theirs.length > 0) versions.mismatch(peer, [protocol], theirs)
    throw mismatchError(peer, [protocol], theirs)
  }
}

/** The maximum number of a peer's protocol versions to report. */
const THEIRS_COUNT_MAX = 16
