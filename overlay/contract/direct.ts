import type { PeerId } from '../env/index.ts'

/**
 * TLS connections between the instances of one plugin, for bulk data. They bypass libp2p, whose encryption and
 * multiplexing cost several times as much. Each closes when its peer is disconnected, banned or removed from the grid.
 */
export interface DirectConnections {
  /** Passes `accept` the connections that admitted nodes open. Returns a function that stops accepting them. */
  serve(accept: (connection: DirectConnection) => void): () => void
  /**
   * Connects to a peer. Resolves to undefined if there is no direct path, the peer does not serve such connections, or
   * `signal` aborts. Use `peerFetch` then, which works on any path and reports why a peer is unreachable.
   */
  open(peer: PeerId, signal: AbortSignal): Promise<DirectConnection | undefined>
}

export interface DirectConnection {
  /** The authenticated node at the other end. */
  readonly peer: PeerId
  readonly isOpen: boolean
  /** Starts reading. Call it once, without delay. */
  read(reader: DirectReader): void
  /** Continues reading after `take` has returned false. */
  resume(): void
  /** Sends bytes, and calls `done` when their buffer may be reused. */
  write(bytes: Uint8Array, done?: (error?: Error | null) => void): void
  /** Closes the connection once everything has been sent. */
  end(): void
  /** Closes the connection at once. */
  close(): void
}

export interface DirectReader {
  /** Consumes bytes, which are valid only during the call. Returns false to pause, though a few more calls may follow. */
  take(bytes: Uint8Array): boolean
  /** Called once, when the connection has closed for any reason. */
  end(): void
}
