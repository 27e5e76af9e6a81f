import { randomBytes } from 'node:crypto'
import { RoostError, type PeerId } from '../../overlay/index.ts'

/** The lifetime of a key and its connections. A peer must then ask for a new key, which a former member cannot do. */
export const GRANT_MS = 600_000
/** The maximum number of valid keys. Each peer has at most two. */
const GRANTS_COUNT_MAX = 4_096

/** A pre-shared key issued to a peer. */
export interface Grant {
  readonly peer: PeerId
  /** The key's identity, which is sent unencrypted. It reveals nothing about the peer. */
  readonly identity: string
  readonly key: Uint8Array
  readonly untilMs: number
}

/** The keys that this node has issued over authenticated, encrypted connections. Times are monotonic. */
export class Grants {
  readonly #nowMs: () => number
  /** The keys by identity, oldest first. */
  readonly #grants = new Map<string, Grant>()

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /**
   * Returns the peer's key, or a new one if half of its lifetime has passed. Throws `BUSY` if there are too many keys.
   */
  give(peer: PeerId): Grant {
    const nowMs = this.#nowMs()
    for (const grant of this.#grants.values()) {
      if (grant.untilMs <= nowMs) this.#grants.delete(grant.identity)
      else if (grant.peer === peer && grant.untilMs > nowMs + GRANT_MS / 2) return grant
    }
    if (this.#grants.size >= GRANTS_COUNT_MAX)
      throw new RoostError('BUSY', 'too many nodes are connected for object transfers')
    const grant: Grant = {
      peer,
      identity: randomBytes(16).toString('hex'),
      key: randomBytes(32),
      untilMs: nowMs + GRANT_MS,
    }
    this.#grants.set(grant.identity, grant)
    return grant
  }

  find(identity: string): Grant | undefined {
    const grant = this.#grants.get(identity)
    return grant !== undefined && grant.untilMs > this.#nowMs() ? grant : undefined
  }
}
