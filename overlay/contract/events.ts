import type { PeerId, Plain } from '../env/index.ts'

/**
 * Best-effort pub/sub without retries. Events can be lost, delayed or duplicated, so treat them as hints and read
 * important state from its source.
 */
export interface Events {
  /** Publishes an event. Throws `MESSAGE_TOO_LARGE` if its encoding exceeds `EVENT_BYTES_MAX`. */
  publish(key: string, event: Plain): Promise<void>
  /**
   * Subscribes to `key` and returns a function that unsubscribes. Keys share a fixed number of topics. Pass the
   * publisher as `near` to connect to it first, because it reaches only connected peers.
   */
  subscribe(
    key: string,
    options: { readonly near?: PeerId },
    listener: (from: PeerId, event: unknown) => void,
  ): () => void
}
