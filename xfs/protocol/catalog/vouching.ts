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

/** What a member signs, with the body `{ volume, node }`, so that this node may use the volume for them. */
export const USE_ACTION = 'fs.use'
/** How long a node may, by the group's time, without another word. */
export const VOUCHED_MS = 24 * 3_600_000

const nonce: shape.Shape<Uint8Array> = (value, path) => {
  const bytes = shape.bytes(NONCE_BYTES)(value, path)
  if (bytes.length !== NONCE_BYTES) throw shape.malformed(path, `${NONCE_BYTES} bytes`)
  return bytes
}

/** Such a statement, as far as a catalog needs it: who is still a member is asked where the statement comes in. */
export const wordShape = shape.record({
  volume: shape.text(64),
  node: shape.peerId,
  atMs: shape.integer(),
  nonce,
  signature: shape.bytes(64),
})
export type Word = ShapeOf<typeof wordShape>

/** Until when a node may act for a member, and when the member said so last. */
export interface Vouched {
  readonly untilMs: number
  readonly saidMs: number
}
export const vouchedShape = shape.record({ untilMs: shape.real, saidMs: shape.integer() })

/**
 * For whom which nodes may act. Nodes of a grid forward what their users want, and one that lies could want anything in anybody's name; here it can
 * do so only for members who have used it. A word is taken once: one that is kept and sent again later is none.
 */
export class Vouching {
  readonly #rows: SortedTable<Vouched>

  constructor(rows: SortedTable<Vouched>) {
    this.#rows = rows
  }

  /** `SIGNATURE_REQUIRED` where a node has no member's word. */
  require(node: PeerId, member: PeerId, atMs: number): void {
    if (atMs < (this.#rows.get(`${node}/${member}`)?.untilMs ?? 0)) return
    throw new RoostError('SIGNATURE_REQUIRED', `node ${node} has no word of member ${member} for this volume`, {
      hint: 'any `roost fs` command signs, which is good for a day',
    })
  }

  take(
    { volume, node, atMs: saidMs, nonce: drawn, signature }: Word,
    member: PeerId,
    { name, peer, atMs }: { readonly name: string; readonly peer: PeerId; readonly atMs: number },
    { vo, runtime }: { readonly vo: string; readonly runtime: { readonly crypto: Pick<Crypto, 'verify'> } },
  ): void {
    const signed = statementToSign(vo, { action: USE_ACTION, body: { volume, node }, atMs: saidMs, nonce: drawn })
    if (volume !== name || node !== peer || !runtime.crypto.verify(member, STATEMENT_CONTEXT, signed, signature))
      throw new RoostError('SIGNATURE_INVALID', `member ${member} has not signed for node ${peer} and volume ${name}`)
    const key = `${node}/${member}`
    if (saidMs <= (this.#rows.get(key)?.saidMs ?? 0))
      throw new RoostError('STATEMENT_STALE', 'a newer word of this member is known')
    this.#rows.set(key, { untilMs: atMs + VOUCHED_MS, saidMs })
  }
}
