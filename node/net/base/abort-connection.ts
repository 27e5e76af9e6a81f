import type { Connection } from '@libp2p/interface'

/**
 * Aborts a connection without throwing. libp2p's `abort` throws if the muxer is already closing, but the connection
 * still ends.
 */
export function abortConnection(connection: Connection, reason: Error): void {
  try {
    connection.abort(reason)
  } catch {
    // The muxer could not send its final frame.
  }
}
