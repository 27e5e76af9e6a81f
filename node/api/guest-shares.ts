import type { EventEmitter } from 'node:events'
import { RoostError, type PeerId } from '../../overlay/index.ts'

/** The most connections that the members on the shared socket hold together. */
export const GUEST_CONNECTIONS_COUNT_MAX = 1_024

/**
 * Divides the guests' connections among members. A member gets another one only while holding fewer than are free (the
 * dynamic threshold of Choudhury and Hahne). One member can therefore take half, and the heaviest is refused first.
 */
export class GuestShares {
  readonly #countMax: number
  readonly #counts = new Map<PeerId, number>()
  readonly #connections = new Set<EventEmitter>()

  constructor(countMax = GUEST_CONNECTIONS_COUNT_MAX) {
    this.#countMax = countMax
  }

  /** Counts a connection for a member until it closes. Throws `BUSY` if the member has used up their share. */
  take(member: PeerId, connection: EventEmitter): void {
    if (this.#connections.has(connection)) return
    const count = this.#counts.get(member) ?? 0
    if (count >= this.#countMax - this.#connections.size)
      throw new RoostError(
        'BUSY',
        `you have ${count} connections to this daemon, which is your share of its limit of ${this.#countMax} for all guests`,
        { hint: 'end some of your waits, streams or tunnels, and try again' },
      )
    this.#counts.set(member, count + 1)
    this.#connections.add(connection)
    connection.once('close', () => this.#release(member, connection))
  }

  #release(member: PeerId, connection: EventEmitter): void {
    this.#connections.delete(connection)
    const count = this.#counts.get(member)! - 1
    if (count > 0) this.#counts.set(member, count)
    else this.#counts.delete(member)
  }
}
