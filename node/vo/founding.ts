import { Mutex, RoostError, shape } from '../../overlay/index.ts'
import type { PeerId } from '../../overlay/index.ts'
import { decode, encode } from '../codec/index.ts'
import { DURABLE, mapDiskError } from '../data/index.ts'
import type { Store } from '../data/index.ts'
import { sha256 } from '../keys/index.ts'

/** The node and user that redeemed a ticket. */
export interface Redeemer {
  readonly node: PeerId
  readonly user?: PeerId | undefined
}

/** The maximum number of stored tickets, including used and recently expired ones. Issuing more fails with `BUSY`. */
export const TICKET_COUNT_MAX = 1_000

/** How long an expired ticket is kept, so that using it gives `TICKET_EXPIRED` rather than `TICKET_UNKNOWN`. */
export const EXPIRED_TICKET_KEPT_MS = 7 * 24 * 60 * 60 * 1000

/** The maximum number of queued redemptions. Each takes about 1 ms. */
const WAITING_COUNT_MAX = 256

const TICKET_BYTES_MAX = 1_024

/**
 * Stores issued tickets under the hash of their secret, so that the stored data cannot be used to join. Changes are
 * serialised, and are durable before they are acknowledged.
 */
export class TicketStore {
  readonly #store: Store
  readonly #mutex = new Mutex()
  #waitingCount = 0

  constructor(store: Store) {
    this.#store = store
  }

  /** Stores a new ticket. Throws `BUSY` if there are too many, and the errors of `mapDiskError`. */
  async add(secret: Uint8Array, { expiresAtMs, wallMs }: { expiresAtMs: number; wallMs: number }): Promise<void> {
    await this.#serialize(async () => {
      const keptCount = await this.#prune(wallMs)
      if (keptCount >= TICKET_COUNT_MAX)
        throw new RoostError('BUSY', `the limit of ${TICKET_COUNT_MAX} tickets has been reached`, {
          hint: 'try again later; a ticket is deleted 7 days after it expires',
        })
      await this.#store.put(keyOf(secret), encode({ expiresAtMs }), DURABLE)
    })
  }

  /**
   * Marks a ticket as used. The same redeemer may repeat this until it expires, in case the reply was lost. Throws
   * `TICKET_UNKNOWN`, `TICKET_EXPIRED` or `TICKET_USED`.
   */
  async redeem(secret: Uint8Array, by: Redeemer, { wallMs }: { readonly wallMs: number }): Promise<void> {
    await this.#serialize(async () => {
      const key = keyOf(secret)
      const bytes = await this.#store.get(key)
      if (bytes === undefined) throw new RoostError('TICKET_UNKNOWN', 'this ticket was not issued by this grid')
      const ticket = parseTicket(bytes)
      if (ticket.usedBy !== undefined && (ticket.usedBy.node !== by.node || ticket.usedBy.user !== by.user))
        throw new RoostError('TICKET_USED', 'this ticket has already been used by another machine or user')
      if (wallMs >= ticket.expiresAtMs)
        throw new RoostError('TICKET_EXPIRED', `this ticket expired at ${new Date(ticket.expiresAtMs).toISOString()}`)
      if (ticket.usedBy !== undefined) return
      const usedBy = { node: by.node, ...(by.user !== undefined && { user: by.user }) }
      await this.#store.put(key, encode({ expiresAtMs: ticket.expiresAtMs, usedBy }), DURABLE)
    })
  }

  /** Deletes all tickets. */
  async clear(): Promise<void> {
    await this.#serialize(() => this.#store.clear())
  }

  /** Deletes long-expired tickets and returns the number that remain. */
  async #prune(wallMs: number): Promise<number> {
    let keptCount = 0
    for await (const [key, bytes] of this.#store.iterator()) {
      if (wallMs > parseTicket(bytes).expiresAtMs + EXPIRED_TICKET_KEPT_MS) await this.#store.del(key)
      else keptCount++
    }
    return keptCount
  }

  async #serialize<Result>(change: () => Promise<Result>): Promise<Result> {
    if (this.#waitingCount >= WAITING_COUNT_MAX) throw new RoostError('BUSY', 'too many tickets are being redeemed')
    this.#waitingCount++
    try {
      return await this.#mutex.run(change)
    } catch (error) {
      throw mapDiskError(error, 'the ticket store')
    } finally {
      this.#waitingCount--
    }
  }
}

function keyOf(secret: Uint8Array): string {
  return Buffer.from(sha256(secret)).toString('hex')
}

const storedTicket = shape.record({
  expiresAtMs: shape.integer(),
  usedBy: shape.optional(shape.record({ node: shape.peerId, user: shape.optional(shape.peerId) })),
})

function parseTicket(bytes: Uint8Array): ReturnType<typeof storedTicket> {
  return storedTicket(decode(bytes, { bytesMax: TICKET_BYTES_MAX }), 'stored ticket')
}
