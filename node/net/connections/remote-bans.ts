import type { PeerId, RoostError } from '../../../overlay/index.ts'
import { BoundedCache } from '../../keys/index.ts'

/** How long a peer that has cut this node off is left alone: short beside the minute that it takes at least, long beside a handshake. */
export const BAN_BACKOFF_MS = 10_000
/** Beyond it the one that was thought of longest ago is dialed again. */
const BANS_COUNT_MAX = 1_024

/** Who has said that it has cut this node off. Every message for it would cost both a handshake, to hear the same again. */
export class RemoteBans {
  readonly #nowMs: () => number
  readonly #bans = new BoundedCache<PeerId, { readonly error: RoostError; readonly atMs: number }>(BANS_COUNT_MAX)

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  /** Why a connection was not admitted. Other reasons, such as credentials, may be mended at any moment. */
  note(peer: PeerId, error: RoostError): void {
    if (error.data?.['isCutOff'] === true) this.#bans.set(peer, { error, atMs: this.#nowMs() })
  }

  /** Throws what the peer said, where that was a moment ago. */
  requireNone(peer: PeerId): void {
    const ban = this.#bans.get(peer)
    if (ban !== undefined && this.#nowMs() - ban.atMs < BAN_BACKOFF_MS) throw ban.error
  }
}
