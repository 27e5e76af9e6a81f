import { join } from 'node:path'
import { StateFile } from '../../lib/common/disk/index.ts'
import { decodeSigned, encodeSigned, requireAdmin, signedText } from '../../lib/common/signing/index.ts'
import type { Log, Member, SignedStatement, Trust } from '../../overlay/contract/index.ts'
import { Mutex, RoostError, shape, STATEMENT_AHEAD_MS_MAX } from '../../overlay/index.ts'
import { OFFER_ACTION, offerBody, type Build } from './messages.ts'

export interface Offer {
  readonly signed: SignedStatement
  readonly atMs: number
  /** Absent if the offer has been withdrawn. */
  readonly build?: Build | undefined
}

const stored = shape.record({ grid: shape.text(64), offer: shape.text(65_536) })

/**
 * The newest offer or withdrawal that this node has seen. Only a later one replaces it, even after its signer has lost
 * the role, so nobody can bring an earlier one back.
 */
export class HeldOffer {
  readonly #trust: Trust
  readonly #wallMs: () => number
  readonly #file: StateFile<{ readonly grid: string; readonly offer: Offer }>
  readonly #mutex = new Mutex()
  #offer: Offer | undefined

  constructor(directory: string, { trust, wallMs, log }: { trust: Trust; wallMs: () => number; log: Log }) {
    this.#trust = trust
    this.#wallMs = wallMs
    this.#file = new StateFile({
      path: join(directory, 'offer.json'),
      version: 1,
      parse: (value) => {
        const { grid, offer } = stored(value, 'offer')
        return { grid, offer: parseOffer(decodeSigned(offer)) }
      },
      encode: (state) => JSON.stringify({ ...state, offer: signedText(state.offer.signed) }),
      // The other nodes have it too.
      onDamage: { type: 'set-aside', log },
    })
    const state = this.#file.read()
    if (state?.grid === trust.vo) this.#offer = state.offer
  }

  get current(): Offer | undefined {
    return this.#offer
  }

  get encoded(): Uint8Array | undefined {
    return this.#offer && encodeSigned(this.#offer.signed)
  }

  /** Returns the signer. Throws unless the signature is valid, and its key has an admin's rights now. */
  verify(signed: SignedStatement): Member {
    return requireAdmin(this.#trust, signed, OFFER_ACTION, 'lasting')
  }

  /** Stores an offer if it is later than the current one, and returns whether it was. Throws for an invalid one. */
  accept(signed: SignedStatement): Promise<boolean> {
    return this.#mutex.run(async () => {
      if (this.#offer && !isLater(signed, this.#offer.signed)) return false
      this.verify(signed)
      // Such an offer could not be replaced until its date.
      if (signed.statement.atMs > this.#wallMs() + STATEMENT_AHEAD_MS_MAX)
        throw new RoostError('STATEMENT_STALE', 'the offer is dated in the future')
      const offer = parseOffer(signed)
      await this.#file.write({ grid: this.#trust.vo, offer })
      this.#offer = offer
      return true
    })
  }
}

export function parseOffer(signed: SignedStatement): Offer {
  return { signed, atMs: signed.statement.atMs, ...offerBody(signed.statement.body, 'offer') }
}

function isLater({ statement: one }: SignedStatement, { statement: other }: SignedStatement): boolean {
  return (one.atMs - other.atMs || Buffer.compare(one.nonce, other.nonce)) > 0
}
