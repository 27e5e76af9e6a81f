import { Socket } from 'node:net'
import type { Duplex } from 'node:stream'
import { finished } from 'node:stream/promises'
import type { AbortOptions, Connection } from '@libp2p/interface'
import { AbstractMultiaddrConnection, type AbstractMultiaddrConnectionInit, type SendResult } from '@libp2p/utils'
import type { PeerId } from '../../../overlay/index.ts'
import type { ConnectionPath } from '../base/index.ts'
import type { OpenedStream } from './connect.ts'

/** The most bytes in one write to a stream that is not a socket, and so in one WebSocket message. */
export const MESSAGE_BYTES_MAX = 262_144
/** How long a socket may carry nothing. `Keepalive` pings a quiet connection well before that. */
const SILENCE_MS_MAX = 120_000

/** Keyed by timeline, the only public object that libp2p shares between a raw connection and the upgraded one. */
const rawConnections = new WeakMap<object, DuplexConnection>()

export function pathOf({ timeline }: Connection): ConnectionPath {
  return rawConnections.get(timeline)?.path ?? 'relayed'
}

/** Returns the node that forwards a connection. A circuit relay is not a forwarder. */
export function forwarderOf({ timeline }: Connection): PeerId | undefined {
  return rawConnections.get(timeline)?.forwarder
}

/** Returns the forwarder or circuit relay of a connection, or undefined if it is direct. */
export function viaOf(connection: Connection): PeerId | undefined {
  return forwarderOf(connection) ?? /\/p2p\/(\w+)\/p2p-circuit/.exec(connection.remoteAddr.toString())?.[1]
}

export interface Traffic {
  readonly sentBytes: number
  readonly receivedBytes: number
}

/** Returns what a connection has carried so far. Connections through a circuit relay are not counted. */
export function trafficOf({ timeline }: Connection): Traffic {
  const { sentBytes = 0, receivedBytes = 0 } = rawConnections.get(timeline) ?? {}
  return { sentBytes, receivedBytes }
}

/** Returns the socket of an ordinary TCP connection. */
export function socketOf({ timeline }: Connection): Socket | undefined {
  const raw = rawConnections.get(timeline)
  return raw?.path === 'tcp' && raw.socket instanceof Socket ? raw.socket : undefined
}

/** Presents any byte stream to libp2p, which then encrypts, authenticates and multiplexes it. */
export class DuplexConnection extends AbstractMultiaddrConnection {
  readonly socket: Duplex
  readonly path: ConnectionPath
  readonly forwarder: PeerId | undefined
  sentBytes: number = 0
  receivedBytes: number = 0

  constructor({ stream: socket, path, forwarder }: OpenedStream, init: AbstractMultiaddrConnectionInit) {
    super(init)
    this.socket = socket
    this.path = path
    this.forwarder = forwarder
    rawConnections.set(this.timeline, this)
    socket
      .on('data', (bytes: Buffer) => {
        this.receivedBytes += bytes.length
        this.onData(bytes)
      })
      .on('drain', () => this.safeDispatchEvent('drain'))
      .on('error', (error) => this.abort(error))
      .once('close', () => this.onTransportClosed())
      .once('end', () => {
        this.onTransportClosed()
        socket.end()
      })
      .resume()
    if (socket instanceof Socket) socket.setTimeout(SILENCE_MS_MAX, () => socket.destroy(new Error('timed out')))
  }

  sendData(data: Parameters<AbstractMultiaddrConnection['sendData']>[0]): SendResult {
    const { socket } = this
    this.#corkUntilNextTick()
    const sentBytes = data.byteLength
    this.sentBytes += sentBytes
    if (socket instanceof Socket) for (const bytes of data) socket.write(bytes)
    else
      for (let start = 0; start < sentBytes; start += MESSAGE_BYTES_MAX)
        socket.write(data.subarray(start, Math.min(sentBytes, start + MESSAGE_BYTES_MAX)))
    return { sentBytes, canSendMore: !socket.writableNeedDrain }
  }

  async sendClose({ signal }: AbortOptions = {}): Promise<void> {
    await finished(this.socket.end(), { readable: false, signal }).catch(() => {})
    this.socket.destroy()
  }

  sendReset(): void {
    const { socket } = this
    if (this.path === 'tcp' && socket instanceof Socket && socket.writable) socket.resetAndDestroy()
    else socket.destroy(new Error('the connection was aborted'))
  }

  sendPause(): void {
    this.socket.pause()
  }

  sendResume(): void {
    this.socket.resume()
  }

  /** Joins a burst of sends into one write. A small message has several encrypted fragments, and each write wakes the peer. */
  #corkUntilNextTick(): void {
    const { socket } = this
    if (socket.writableCorked > 0) return
    socket.cork()
    process.nextTick(() => socket.uncork())
  }
}
