import {
  NONCE_BYTES,
  RoostError,
  shape,
  STATEMENT_CONTEXT,
  statementToSign,
  type Crypto,
  type PeerId,
  type ShapeOf,
  type SortedTable,
} from '../../../overlay/index.ts'

/** The action that a member signs, with the body `{ volume, node }`, to let a node use a volume on their behalf. */
export const USE_ACTION = 'fs.use'
/** How long an authorisation lasts without renewal, in group time. */
export const AUTHORIZATION_MS = 24 * 3_600_000

const nonce: shape.Shape<Uint8Array> = (value, path) => {
  const bytes = shape.bytes(NONCE_BYTES)(value, path)
  if (bytes.length !== NONCE_BYTES) throw shape.malformed(path, `${NONCE_BYTES} bytes`)
  return bytes
}

/**
 * The parts of a signed `fs.use` request that the catalog needs. Membership is checked by the node that receives it.
 */
export const signedAuthorizationShape = shape.record({
  volume: shape.text(64),
  node: shape.peerId,
  atMs: shape.integer(),
  nonce,
  signature: shape.bytes(64),
  /** The signing key, if it is not the member's first. The leader checks that it is theirs. */
  login: shape.optional(shape.peerId),
})
export type SignedAuthorization = ShapeOf<typeof signedAuthorizationShape>

/** When a node's authorisation expires, and when the member last signed one (`saidMs`). */
export interface Authorization {
  readonly untilMs: number
  readonly saidMs: number
}
export const authorizationShape = shape.record({ untilMs: shape.real, saidMs: shape.integer() })

/**
 * Tracks which nodes may act for which members. Nodes forward their users' requests, so a malicious node could
 * otherwise impersonate anyone. With this check it can only impersonate members who have used it. Each authorisation is
 * accepted once, which prevents replay.
 */
export class NodeAuthorizations {
  readonly #rows: SortedTable<Authorization>
  /** The job's grant that the current request names. Nothing else then authorises it. */
  #grantId: string | undefined

  constructor(rows: SortedTable<Authorization>) {
    this.#rows = rows
  }

  /** Runs a request under the grant that it names, if any. */
  under<Result>({ grantId }: { readonly grantId?: string | undefined }, run: () => Result): Result {
    this.#grantId = grantId
    try {
      return run()
    } finally {
      this.#grantId = undefined
    }
  }

  /** Throws `SIGNATURE_REQUIRED` unless the member has authorised the node. */
  require(node: PeerId, member: PeerId, atMs: number): void {
    if (this.has(node, member, atMs)) return
    throw new RoostError('SIGNATURE_REQUIRED', `member ${member} has not authorised node ${node} to use this volume`, {
      hint: 'run any `roost fs` command on the volume; it authorises the node for one day',
    })
  }

  has(node: PeerId, member: PeerId, atMs: number): boolean {
    return atMs < (this.#rows.get(authorizationKey(node, member, this.#grantId))?.untilMs ?? 0)
  }

  take(
    word: SignedAuthorization,
    member: PeerId,
    { name, peer, atMs }: { readonly name: string; readonly peer: PeerId; readonly atMs: number },
    host: Verifier,
  ): void {
    requireSigned(word, member, { name, peer }, host)
    const { node, atMs: saidMs } = word
    const key = `${node}/${member}`
    if (saidMs <= (this.#rows.get(key)?.saidMs ?? 0))
      throw new RoostError('STATEMENT_STALE', 'the catalog already has a newer authorisation from this member')
    this.#rows.set(key, { untilMs: atMs + AUTHORIZATION_MS, saidMs })
  }
}

/** Returns the key of a node's authorisation. Those from one job's grant differ only in their ends. */
export function authorizationKey(node: string, member: PeerId, grantId: string | undefined): string {
  return grantId === undefined ? `${node}/${member}` : `job/${member}/${grantId}/${node}`
}

interface Verifier {
  readonly vo: string
  readonly runtime: { readonly crypto: Pick<Crypto, 'verify'> }
}

/** Throws unless a member has signed an authorisation for this volume and node. */
export function requireSigned(
  { volume, node, atMs: saidMs, nonce: drawn, signature, login }: SignedAuthorization,
  member: PeerId,
  { name, peer }: { readonly name: string; readonly peer: PeerId },
  { vo, runtime }: Verifier,
): void {
  const signed = statementToSign(vo, { action: USE_ACTION, body: { volume, node }, atMs: saidMs, nonce: drawn })
  if (volume !== name || node !== peer || !runtime.crypto.verify(login ?? member, STATEMENT_CONTEXT, signed, signature))
    throw new RoostError(
      'SIGNATURE_INVALID',
      `invalid authorisation from member ${member} for node ${peer} and volume ${name}`,
    )
}
