import type { Socket } from 'node:net'
import type { ConnectionEncrypter, StreamMuxer } from '@libp2p/interface'

/**
 * Reduces the system calls that libp2p makes. A small message costs the sender two or three writes, one per encrypted
 * fragment, and the receiver two more for the window update. On loopback, writes dominate the cost of a message, and
 * each one wakes the other side.
 *
 * These patches rely on libp2p internals. If those change, the patches have no effect and only performance suffers.
 */

/** The parts of a `DuplexConnection` that are patched. */
interface TcpConnection {
  readonly socket?: Partial<Pick<Socket, 'cork' | 'uncork'>>
  sendData?(data: unknown): unknown
}

/**
 * Coalesces each burst of sends into one write. It wraps the encrypter because that is the first component to see a
 * connection.
 */
export function coalesceWrites<Components>(
  make: (components: Components) => ConnectionEncrypter,
): (components: Components) => ConnectionEncrypter {
  return (components) => {
    const encrypter = make(components)
    return {
      protocol: encrypter.protocol,
      secureInbound: (connection, options) => encrypter.secureInbound(corked(connection), options).then(withoutErrors),
      secureOutbound: (connection, options) =>
        encrypter.secureOutbound(corked(connection), options).then(withoutErrors),
    }
  }
}

/** Corks the socket until the current callback returns, so that its writes are sent together. */
function corked<Connection extends object>(connection: Connection): Connection {
  const tcp = connection as TcpConnection
  const { socket, sendData } = tcp
  if (!socket?.cork || !socket.uncork || !sendData) return connection
  let isHeld = false
  const release = (): void => {
    isHeld = false
    socket.uncork!()
  }
  tcp.sendData = (data) => {
    if (!isHeld) {
      isHeld = true
      socket.cork!()
      process.nextTick(release)
    }
    return sendData.call(tcp, data)
  }
  return connection
}

/** The parts of a Noise connection (`@libp2p/noise`, utils) that are patched. */
interface NoiseConnection {
  readonly decoder?: { lengthDecoder?(buffer: { readonly byteLength: number }): number }
}

/**
 * Stops Noise from detecting an empty buffer by throwing, which cost 5% of a busy daemon's time. Reporting a length of
 * 1 also makes it wait for more data.
 */
function withoutErrors<Secured extends { readonly connection: object }>(secured: Secured): Secured {
  const { decoder } = secured.connection as NoiseConnection
  const readLength = decoder?.lengthDecoder
  if (readLength) decoder.lengthDecoder = (buffer) => (buffer.byteLength === 0 ? 1 : readLength(buffer))
  return secured
}

/** The part of the `@libp2p/yamux` muxer that is patched. */
interface YamuxMuxer {
  sendFrame?(header: YamuxHeader, data?: unknown): boolean
}
interface YamuxHeader {
  readonly type: number
  readonly flag: number
  readonly streamID: number
  readonly length: number
}
const WINDOW_UPDATE = 1

/**
 * How much window credit a receiver may withhold. The sender cannot use it meanwhile, so it is limited to 25% of the
 * smallest window.
 */
const OWED_BYTES_MAX = 65_536

/** Batches yamux window updates until they reach `OWED_BYTES_MAX`. */
export function batchWindowUpdates(muxer: StreamMuxer): void {
  const yamux = muxer as YamuxMuxer
  const { sendFrame } = yamux
  if (!sendFrame) return
  /** The withheld credit by stream id. Entries of closed streams are pruned when a new one is added. */
  const owedBytes = new Map<number, number>()
  yamux.sendFrame = (header, data) => {
    const { type, flag, streamID, length } = header
    if (type !== WINDOW_UPDATE || flag !== 0) return sendFrame.call(yamux, header, data)
    const bytes = (owedBytes.get(streamID) ?? 0) + length
    if (bytes >= OWED_BYTES_MAX) {
      owedBytes.delete(streamID)
      return sendFrame.call(yamux, { ...header, length: bytes }, data)
    }
    if (!owedBytes.has(streamID)) forgetEnded(owedBytes, muxer)
    owedBytes.set(streamID, bytes)
    return true
  }
}

function forgetEnded(owedBytes: Map<number, number>, { streams }: StreamMuxer): void {
  if (owedBytes.size <= 2 * streams.length) return
  const open = new Set(streams.map((stream) => (stream as { readonly streamId?: number }).streamId))
  for (const id of owedBytes.keys()) if (!open.has(id)) owedBytes.delete(id)
}
