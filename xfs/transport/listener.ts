import type { Socket } from 'node:net'
import { createServer, type Server, type TLSSocket } from 'node:tls'
import type { Host } from '../../overlay/contract/index.ts'
import { asRoostError, free, RoostError, Semaphore, type PeerId } from '../../overlay/index.ts'
import { readBatch } from './batch.ts'
import { readHead, writeFrames } from './frame.ts'
import { ConnectionKeys, type ConnectionKey } from './connection-keys.ts'
import { SocketReader } from './socket-reader.ts'
import { STORED_BYTES_MAX, type Allocate, type LocalObjects } from '../protocol/index.ts'
import type { Invitation } from './message.ts'
import { CONNECTIONS_PER_PEER_MAX, REQUEST_MS, TLS } from './parameters.ts'

/** The limit on connections from all peers. Further ones are closed immediately. */
const CONNECTIONS_COUNT_MAX = 1_024
const HANDSHAKE_MS = 5_000
/** The maximum number of objects buffered between the disk and the network. Further requests wait. */
const BUFFERS_COUNT_MAX = 32
/** The number of idle buffers kept, which is enough for one reader or writer. */
const KEPT_COUNT_MAX = 8
/** Objects up to this size get a fresh buffer, which is cheap. */
const SMALL_BYTES_MAX = 65_536

/** The limit per peer. It leaves room for connections that the peer has closed without this node noticing yet. */
const CONNECTIONS_OF_PEER_MAX = 2 * CONNECTIONS_PER_PEER_MAX
/** How long an idle connection stays open. */
const IDLE_MS = 2 * REQUEST_MS

export interface ListenerDependencies {
  readonly host: Pick<Host, 'self' | 'runtime' | 'peerPort' | 'links'> & Partial<Pick<Host, 'trust'>>
  readonly own: LocalObjects
}

/** Serves objects to other nodes over TLS on the peer port, authenticated by pre-shared keys that were issued over libp2p. */
export class Listener {
  readonly #dependencies: ListenerDependencies
  readonly #keys: ConnectionKeys
  readonly #keyOf = new WeakMap<TLSSocket, ConnectionKey>()
  readonly #sockets = new Map<TLSSocket, PeerId>()
  readonly #buffers = new Buffers()
  readonly #unwatch: (() => void) | undefined
  /** All TCP sockets, including those that are still in the TLS handshake. */
  readonly #accepted = new Set<Socket>()
  #tls: Server | undefined
  #unshare: (() => void) | undefined

  constructor(dependencies: ListenerDependencies) {
    const { runtime } = dependencies.host
    this.#dependencies = dependencies
    this.#keys = new ConnectionKeys(() => runtime.nowMs)
    this.#unwatch = dependencies.host.trust?.members?.watch(() => this.#disconnectRemoved())
  }

  /** Issues a connection key to a peer. The first call starts the server. */
  invite(peer: PeerId): Invitation {
    const { peerPort } = this.#dependencies.host
    if (!peerPort?.endpoints().length) throw new RoostError('DENIED', 'this node accepts no direct connections')
    this.#unshare ??= peerPort.serveTls((socket) => this.#accept(socket as Socket))
    const { identity, key } = this.#keys.issue(peer)
    return { identity, key }
  }

  close(): void {
    this.#unwatch?.()
    this.#unshare?.()
    for (const socket of [...this.#sockets.keys(), ...this.#accepted]) socket.destroy()
  }

  #accept(socket: Socket): void {
    if (this.#accepted.size >= CONNECTIONS_COUNT_MAX) return void socket.destroy()
    this.#accepted.add(socket.once('close', () => this.#accepted.delete(socket)))
    this.#tls ??= this.#createTlsServer()
    this.#tls.emit('connection', socket)
  }

  #createTlsServer(): Server {
    const pskCallback = (socket: TLSSocket, identity: string): Uint8Array | null => {
      const issued = this.#keys.find(identity)
      if (issued !== undefined) this.#keyOf.set(socket, issued)
      return issued?.key ?? null
    }
    const server = createServer({ ...TLS, handshakeTimeout: HANDSHAKE_MS, pskCallback }, (socket) => {
      void this.#serve(socket)
    })
    return server.on('tlsClientError', (_error, socket) => socket.destroy())
  }

  /** Serves batches in sequence until the peer disconnects, sends an invalid frame, or its key expires. */
  async #serve(socket: TLSSocket): Promise<void> {
    const issued = this.#keyOf.get(socket)
    const reader = new SocketReader(() => socket.resume(), issued && this.#dependencies.host.links?.meter(issued.peer))
    socket.on('data', (bytes: Buffer) => {
      if (!reader.take(bytes)) socket.pause()
      free(bytes)
    })
    socket.on('error', () => undefined)
    socket.on('close', () => {
      this.#sockets.delete(socket)
      reader.end('the peer closed the connection')
    })
    socket.setTimeout(IDLE_MS, () => socket.destroy())
    if (issued === undefined || this.#countOf(issued.peer) >= CONNECTIONS_OF_PEER_MAX) return void socket.destroy()
    this.#sockets.set(socket, issued.peer)
    try {
      while (this.#keys.find(issued.identity) !== undefined) await this.#serveBatch(issued.peer, socket, reader)
    } catch (thrown) {
      if (!socket.destroyed) await writeFrames(socket, [refusal(thrown)]).catch(() => undefined)
    }
    socket.destroySoon()
  }

  async #serveBatch(peer: PeerId, socket: TLSSocket, reader: SocketReader): Promise<void> {
    const { own } = this.#dependencies
    const first = await readHead(reader)
    await this.#buffers.withBuffer(async (allocate) => {
      // Without a deadline, a slow peer could keep a buffer from others indefinitely.
      const late = setTimeout(() => socket.destroy(), REQUEST_MS)
      try {
        const answers = (await readBatch(first, reader, allocate)).map(({ request, body }) =>
          own.answer(peer, request, { body, allocate }).then((bytes) => ({ head: null, body: bytes }), refusal),
        )
        await writeFrames(socket, await Promise.all(answers))
      } finally {
        clearTimeout(late)
      }
    })
  }

  #disconnectRemoved(): void {
    const isRemoved = (peer: PeerId): boolean => this.#dependencies.host.trust?.isNodeRemoved?.(peer) === true
    this.#keys.withdraw(isRemoved)
    for (const [socket, peer] of this.#sockets) if (isRemoved(peer)) socket.destroy()
  }

  #countOf(peer: PeerId): number {
    return [...this.#sockets.values()].filter((other) => other === peer).length
  }
}

function refusal(thrown: unknown): { head: unknown; body: Uint8Array } {
  return { head: { error: asRoostError(thrown) }, body: new Uint8Array() }
}

/** A pool of object buffers. Allocating and freeing 1 MiB costs as much as encrypting it. */
class Buffers {
  readonly #semaphore = new Semaphore(BUFFERS_COUNT_MAX)
  readonly #free: Uint8Array[] = []

  /** Runs `use` with an allocator for one object, and then returns the buffer to the pool. */
  async withBuffer<Result>(use: (allocate: Allocate) => Promise<Result>): Promise<Result> {
    return this.#semaphore.run(async () => {
      let buffer: Uint8Array | undefined
      try {
        return await use((bytesCount) => {
          if (bytesCount <= SMALL_BYTES_MAX) return Buffer.allocUnsafeSlow(bytesCount)
          buffer ??= this.#free.pop() ?? Buffer.allocUnsafeSlow(STORED_BYTES_MAX)
          return buffer.subarray(0, bytesCount)
        })
      } finally {
        if (buffer && this.#free.length < KEPT_COUNT_MAX) this.#free.push(buffer)
      }
    })
  }
}
