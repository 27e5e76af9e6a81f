import type { Connection, Stream } from '@libp2p/interface'
import { RoostError } from '../../../overlay/index.ts'
import type { PeerId } from '../../../overlay/index.ts'
import type { Counters } from '../base/index.ts'

/**
 * Limits the streams that a peer opens on a connection, before their protocol is negotiated. libp2p rejects streams
 * above each protocol's limit one by one, indefinitely. This guard also counts them against the peer, so that a
 * persistent one is banned.
 */

/**
 * The maximum number of open inbound streams. Honest nodes stay well below it: tunnels, the largest user, take 128. The
 * muxer's own limit is slightly higher, but exceeding it is not reported.
 */
const STREAMS_OPEN_MAX = 240
/**
 * The token bucket for new inbound streams. Each tunnelled connection is a stream, and a program may open hundreds per
 * second. 1,000 per second cost half a core and exceed any load seen so far.
 */
export const STREAMS_BURST_COUNT = 4_096
const STREAMS_PER_SECOND = 1_000

export interface StreamGuardDependencies {
  readonly counters: Counters
  readonly nowMs: () => number
  /** Counts a violation against a peer. */
  readonly penalize: (peer: PeerId, protocol: string, reason: string) => void
}

/** Enforces the stream limits for the lifetime of a new connection. */
export function guardStreams(connection: Connection, { counters, nowMs, penalize }: StreamGuardDependencies): void {
  let leftCount = STREAMS_BURST_COUNT
  let atMs = nowMs()
  const isExcess = (): boolean => {
    const ms = nowMs()
    leftCount = Math.min(STREAMS_BURST_COUNT, leftCount + ((ms - atMs) * STREAMS_PER_SECOND) / 1_000)
    atMs = ms
    if (leftCount < 1) return true
    leftCount--
    return openedByOther(connection) > STREAMS_OPEN_MAX
  }
  const refuse = (): void => {
    counters.add('gate_excess_streams')
    penalize(connection.remotePeer.toString(), 'connection', 'streams')
  }
  muxerOf(connection)?.addEventListener('stream', ({ detail: stream }: CustomEvent<Stream>) => {
    if (isExcess()) {
      stream.abort(new RoostError('BUSY', 'too many streams'))
      refuse()
      return
    }
    // libp2p closes a stream that exceeds its protocol's limit, and reports that only through this event.
    stream.addEventListener('close', ({ error }) => {
      if (error?.name === 'TooManyInboundProtocolStreamsError') refuse()
    })
  })
}

function openedByOther({ streams }: Connection): number {
  let count = 0
  for (const { direction } of streams) if (direction === 'inbound') count++
  return count
}

/** Returns a connection's muxer, which libp2p's types do not expose. */
function muxerOf(connection: Connection): StreamSource | undefined {
  return (connection as unknown as { readonly muxer?: StreamSource }).muxer
}

interface StreamSource {
  addEventListener(type: 'stream', listener: (event: CustomEvent<Stream>) => void): void
}
