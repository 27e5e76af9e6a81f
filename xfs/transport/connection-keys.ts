import { randomBytes } from 'node:crypto'
import { RoostError, type PeerId } from '../../overlay/index.ts'

/** The lifetime of a key and its connections. A peer must then ask for a new key, which a former member cannot do. */
export const KEY_LIFETIME_MS = 600_000
/** The maximum number of valid keys. Each peer has at most two. */
const KEYS_COUNT_MAX = 4_096

/** A pre-shared key issued to a peer. */
export interface ConnectionKey {
  readonly peer: PeerId
  /** The key's identity, which is sent unencrypted. It reveals nothing about the peer. */
  readonly identity: string
  readonly key: Uint8Array
  readonly untilMs: number
}

/** The keys that this node has issued over authenticated, encrypted connections. Times are monotonic. */
export class ConnectionKeys {
  readonly #nowMs: () => number
  /** The keys by identity, oldest first. */
  readonly #keys = new Map<string, ConnectionKey>()

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /**
   * Returns the peer's key, or a new one if half of its lifetime has passed. Throws `BUSY` if there are too many keys.
   */
  issue(peer: PeerId): ConnectionKey {
    const nowMs = this.#nowMs()
    for (const issued of this.#keys.values()) {
      if (issued.untilMs <= nowMs) this.#keys.delete(issued.identity)
      else if (issued.peer === peer && issued.untilMs > nowMs + KEY_LIFETIME_MS / 2) return issued
    }
    if (this.#keys.size >= KEYS_COUNT_MAX)
      throw new RoostError('BUSY', 'too many nodes are connected for object transfers')
    const issued: ConnectionKey = {
      peer,
      identity: randomBytes(16).toString('hex'),
      key: randomBytes(32),
      untilMs: nowMs + KEY_LIFETIME_MS,
    }
    this.#keys.set(issued.identity, issued)
    return issued
  }

  withdraw(isRemoved: (peer: PeerId) => boolean): void {
    for (const { identity, peer } of this.#keys.values()) if (isRemoved(peer)) this.#keys.delete(identity)
  }

  find(identity: string): ConnectionKey | undefined {
    const issued = this.#keys.get(identity)
    return issued !== undefined && issued.untilMs > this.#nowMs() ? issued : undefined
  }
}
