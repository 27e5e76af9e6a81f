import { once } from 'node:events'
import type { Socket } from 'node:net'
import { connect, createServer, type ConnectionOptions, type TLSSocket } from 'node:tls'
import type { DirectConnection, DirectReader } from '../../../overlay/contract/index.ts'
import { free, type PeerId } from '../../../overlay/index.ts'
import { DIRECT_ALPN, type Endpoint } from '../base/index.ts'

/** This cipher is fast on CPUs with AES instructions. Each connection gets fresh keys; the pre-shared key authenticates it. */
const TLS = { ciphers: 'TLS_AES_128_GCM_SHA256', minVersion: 'TLSv1.3' } as const
const CONNECT_MS = 3_000
const HANDSHAKE_MS = 5_000
/** The size of the read buffer. A larger one is no faster. */
const READ_BYTES = 65_536
/** Keeps a NAT from forgetting a quiet connection. */
const KEEPALIVE_MS = 25_000

/** A pre-shared key. Its identity is sent unencrypted, and reveals nothing about the peer. */
export interface ConnectionKey {
  readonly identity: string
  readonly key: Uint8Array
}

/** Connects to a peer's port with a key that it has issued. */
export async function dial(
  peer: PeerId,
  { host, port }: Endpoint,
  { identity, key }: ConnectionKey,
): Promise<TlsConnection> {
  // Read into one reused buffer. By default, TLS allocates a new one for every 16 KiB.
  const onread = {
    buffer: Buffer.alloc(READ_BYTES),
    callback: (bytesCount: number, buffer: Uint8Array): boolean => connection.take(buffer.subarray(0, bytesCount)),
  }
  const options: ConnectionOptions & { onread: typeof onread } = {
    ...TLS,
    host,
    port,
    onread,
    ALPNProtocols: [DIRECT_ALPN],
    pskCallback: () => ({ psk: key, identity }),
    checkServerIdentity: () => undefined,
  }
  const socket = connect(options)
  const connection = new TlsConnection(peer, socket)
  using _late = setTimeout(() => socket.destroy(new Error(`${host} did not answer`)), CONNECT_MS)
  await once(socket, 'secureConnect')
  // A server that ignores the key could pass with any certificate of a public authority.
  if (socket.getPeerX509Certificate() === undefined) return connection
  socket.destroy()
  throw new Error(`${host} did not prove that it has the key`)
}

/** What the holder of a key may do. */
export interface Grant {
  readonly peer: PeerId
  readonly key: Uint8Array
  readonly accept: (connection: TlsConnection) => void
}

/** Returns a function that runs the server's handshake on a socket. */
export function createAcceptor(findGrant: (identity: string) => Grant | undefined): (socket: Socket) => void {
  const grants = new WeakMap<TLSSocket, Grant>()
  const pskCallback = (socket: TLSSocket, identity: string): Uint8Array | null => {
    const grant = findGrant(identity)
    if (grant) grants.set(socket, grant)
    return grant?.key ?? null
  }
  const server = createServer({ ...TLS, handshakeTimeout: HANDSHAKE_MS, pskCallback }, (socket) => {
    const grant = grants.get(socket)
    if (!grant) return void socket.destroy()
    const connection = new TlsConnection(grant.peer, socket)
    socket.on('data', (bytes: Buffer) => {
      if (!connection.take(bytes)) socket.pause()
      free(bytes)
    })
    grant.accept(connection)
  })
  server.on('tlsClientError', (_error, socket) => socket.destroy())
  return (socket) => void server.emit('connection', socket)
}

export class TlsConnection implements DirectConnection {
  readonly peer: PeerId
  readonly closed: Promise<void>
  readonly #socket: TLSSocket
  #reader: DirectReader | undefined
  /** What arrived before `read` was called. */
  readonly #early: Uint8Array[] = []

  constructor(peer: PeerId, socket: TLSSocket) {
    this.peer = peer
    this.#socket = socket.setNoDelay(true).setKeepAlive(true, KEEPALIVE_MS)
    // Every error closes the socket, which the reader is told.
    socket.on('error', () => {})
    this.closed = new Promise((resolve) => socket.once('close', () => resolve()))
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed && this.#socket.writable && this.#socket.readable
  }

  read(reader: DirectReader): void {
    this.#reader = reader
    if (this.#early.length > 0 && reader.take(Buffer.concat(this.#early.splice(0)))) this.resume()
    void this.closed.then(() => reader.end())
  }

  /** Passes on bytes from the socket. Returns false if it should pause. */
  take(bytes: Uint8Array): boolean {
    if (this.#reader) return this.#reader.take(bytes)
    this.#early.push(Buffer.from(bytes))
    return false
  }

  resume(): void {
    this.#socket.resume()
  }

  write(bytes: Uint8Array, done?: (error?: Error | null) => void): void {
    this.#socket.write(bytes, done)
  }

  end(): void {
    this.#socket.destroySoon()
  }

  close(): void {
    this.#socket.destroy()
  }
}
