import type { Crypto } from '../env/index.ts'
import { shape } from '../env/index.ts'
import type { Plain, Shape, ShapeOf } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { CERTIFICATE_BYTES_MAX } from './certificate.ts'
import { exactBytes } from './shapes.ts'

/**
 * A request for a user to sign. The signature also covers the grid's fingerprint, so it is invalid in other grids.
 * Replay is prevented by a maximum age and, within that age, by a nonce cache.
 */
export interface Statement {
  readonly action: string
  readonly body: Plain
  /** Unix time in milliseconds. */
  readonly atMs: number
  readonly nonce: Uint8Array
}

/** A signed request, with the user's key id, DER certificate and ed25519 signature. */
export type SignedStatement = ShapeOf<typeof signedStatement>

/** The maximum age of a signed request. A higher one tolerates more clock skew but needs a larger nonce cache. */
export const STATEMENT_AGE_MS_MAX = 5 * 60 * 1000
/** How far a user's clock may be ahead of this node's. */
export const STATEMENT_AHEAD_MS_MAX = 2 * 60 * 1000
export const NONCE_BYTES = 16
/** The size of the nonce cache. A signer's requests may arrive out of order by up to the per-signer count. */
const NONCE_COUNT_MAX = 65_536
const NONCE_PER_SIGNER_COUNT_MAX = 4_096

export const STATEMENT_CONTEXT = 'roost/statement/1'

/** Returns the value to sign under `STATEMENT_CONTEXT`. */
export function statementToSign(fingerprint: string, statement: Statement): Plain {
  const { action, body, atMs, nonce } = statement
  return { fingerprint, action, body, atMs, nonce }
}

/** Signs with the key behind `crypto`; `signer` is its id. */
export function signStatement(
  statement: Statement,
  by: { readonly fingerprint: string; readonly signer: string; readonly certificate: Uint8Array },
  crypto: Pick<Crypto, 'sign'>,
): SignedStatement {
  const signature = crypto.sign(STATEMENT_CONTEXT, statementToSign(by.fingerprint, statement))
  return { statement, signer: by.signer, certificate: by.certificate, signature }
}

/** Validates the structure of a signed request from a peer or client. The handler must validate `body`. */
export function parseSignedStatement(value: unknown, path = 'signed statement'): SignedStatement {
  return signedStatement(value, path)
}

interface SignerNonces {
  /** The timestamps of the signer's cached requests, in order of arrival. */
  readonly times: Map<string, number>
  /** The newest timestamp among the nonces that were evicted before they expired. */
  floorMs: number
  /** The newest timestamp accepted. The floor always stays below it. */
  newestMs: number
}

/**
 * An in-memory cache that detects replayed requests. Requests signed before `sinceMs`, when the cache was created, are
 * rejected because a previous run may have accepted them.
 */
export class NonceCache {
  readonly #sinceMs: number
  readonly #limits: { readonly countMax: number; readonly perSignerCountMax: number }
  /** The signed requests already seen, in order of arrival. */
  readonly #seen = new Map<string, { readonly signer: string; readonly atMs: number }>()
  readonly #signers = new Map<string, SignerNonces>()
  /** The newest timestamp among evicted nonces. A request that is not newer could be a replay. */
  #forgottenAtMs = Number.NEGATIVE_INFINITY

  constructor(sinceMs: number, limits = { countMax: NONCE_COUNT_MAX, perSignerCountMax: NONCE_PER_SIGNER_COUNT_MAX }) {
    this.#sinceMs = sinceMs
    this.#limits = limits
  }

  get count(): number {
    return this.#seen.size
  }

  /**
   * Records a request whose signature has been verified. Throws `STATEMENT_STALE` if it is too old, too far in the
   * future or a replay. If the signer's share is full, their oldest nonce is evicted; if the cache is, that of the
   * busiest signer. From then on, that signer's requests that are not newer get `BUSY`, because they could be replays.
   */
  take(signer: string, { atMs, nonce }: Pick<Statement, 'atMs' | 'nonce'>, wallMs: number): void {
    this.#forget(wallMs)
    const ageMs = wallMs - atMs
    if (ageMs > STATEMENT_AGE_MS_MAX) throw stale(`it was signed ${Math.round(ageMs / 1000)} seconds ago`)
    if (-ageMs > STATEMENT_AHEAD_MS_MAX) throw stale(`it is dated ${Math.round(-ageMs / 1000)} seconds in the future`)
    if (atMs < this.#sinceMs) throw stale('it was signed before this node started')
    if (atMs <= this.#forgottenAtMs) throw stale("this node's clock was set back after it was signed")
    const key = `${signer} ${nonce.join(',')}`
    if (this.#seen.has(key)) throw stale('it has already been used')
    const own: SignerNonces = this.#signers.get(signer) ?? { times: new Map(), floorMs: -Infinity, newestMs: atMs }
    if (atMs <= own.floorMs) throw busy()
    const newestMs = Math.max(own.newestMs, atMs)
    if (own.times.size >= this.#limits.perSignerCountMax) this.#evictOldest(own, newestMs)
    else if (this.#seen.size >= this.#limits.countMax) {
      let busiest = own
      for (const other of this.#signers.values()) if (other.times.size > busiest.times.size) busiest = other
      this.#evictOldest(busiest, busiest === own ? newestMs : busiest.newestMs)
    }
    this.#seen.set(key, { signer, atMs })
    own.times.set(key, atMs)
    own.newestMs = newestMs
    this.#signers.set(signer, own)
  }

  /** Evicts the first of a signer's nonces that is older than `newestMs`. Throws `BUSY` if there is none. */
  #evictOldest(nonces: SignerNonces, newestMs: number): void {
    for (const [key, atMs] of nonces.times) {
      if (atMs >= newestMs) continue
      nonces.floorMs = Math.max(nonces.floorMs, atMs)
      nonces.times.delete(key)
      this.#seen.delete(key)
      return
    }
    throw busy()
  }

  /** Evicts expired nonces in arrival order, stopping at the first one that is still valid. */
  #forget(wallMs: number): void {
    for (const [key, { signer, atMs }] of this.#seen) {
      if (wallMs - atMs <= STATEMENT_AGE_MS_MAX) return
      this.#seen.delete(key)
      this.#forgottenAtMs = Math.max(this.#forgottenAtMs, atMs)
      const own = this.#signers.get(signer)
      own?.times.delete(key)
      // A signer's newest nonce leaves only by expiring, so `#forgottenAtMs` now covers their floor.
      if (own?.times.size === 0) this.#signers.delete(signer)
    }
  }
}

function busy(): RoostError {
  return new RoostError('BUSY', 'too many signed requests within a few minutes')
}

function stale(why: string): RoostError {
  return new RoostError('STATEMENT_STALE', `signed request rejected: ${why}`)
}

const frame = shape.record({
  action: shape.text(64),
  atMs: shape.integer(),
  nonce: exactBytes(NONCE_BYTES),
})

const statement: Shape<Statement> = (value, path) => {
  const framed = frame(value, path)
  // The body can be any value, or absent. The codec has already limited its size.
  return { ...framed, body: (value as { readonly body?: Plain }).body }
}

const signedStatement = shape.record({
  statement,
  signer: shape.peerId,
  login: shape.optional(shape.peerId),
  certificate: shape.bytes(CERTIFICATE_BYTES_MAX),
  signature: exactBytes(64),
})
