import { shape, type Crypto, type PeerId, type ShapeOf } from '../env/index.ts'
import { fromBase64url, toBase64url } from '../vo/index.ts'
import { auditRecordShape, auditTime } from './record.ts'
import { asciiJson } from './routes.ts'

/**
 * The stored and transmitted form of the audit log. Each node keeps one hash chain for each *subject* (a member, or a
 * node that acted for none) and *kind* of record. A member can therefore check their own records without seeing anyone
 * else's, and a flood fills only its own chain. A chain's links are signed batches, one per line of JSON.
 */

const CONTEXT = 'roost/audit/1'
export const BATCH_CHARS_MAX = 96 * 1024
export const BATCH_RECORDS_MAX = 128
/** The subject of the records about callers outside the grid. */
export const OUTSIDERS = 'outsiders'

/** A chain's name, `NODE.SUBJECT.KIND`. It is safe to use as a file name. */
export const CHAIN_NAME = /^[A-Za-z\d]{40,64}\.[A-Za-z\d]{1,64}\.[a-z]{1,16}$/

export const chainName: shape.Shape<string> = (value, path) => {
  if (typeof value !== 'string' || !CHAIN_NAME.test(value)) throw shape.malformed(path, "a chain's name")
  return value
}

export function partsOfChain(chain: string): {
  readonly node: PeerId
  readonly subject: string
  readonly kind: string
} {
  const [node = '', subject = '', kind = ''] = chain.split('.')
  return { node, subject, kind }
}

const contentShape = shape.record({
  chain: chainName,
  index: shape.integer(0, 2 ** 48),
  /** The hash of the batch before this one. */
  previous: shape.text(43),
  /** The index of the oldest batch that the node keeps, which tells retention from deletion. */
  keptFrom: shape.integer(),
  /** The time of the newest record in this batch or before it. */
  atMs: auditTime,
  records: shape.list(auditRecordShape, BATCH_RECORDS_MAX),
})
type Content = ShapeOf<typeof contentShape>

export interface Batch extends Content {
  readonly line: string
}

const LINE = /^\{"signature":"([\w-]{86})","batch":([ -~]+)\}$/

/** Parses a line without checking its signature. Returns undefined if it is not a batch. */
export function readBatch(line: string): Batch | undefined {
  try {
    if (line.length > BATCH_CHARS_MAX) return undefined
    return { ...contentShape(JSON.parse(LINE.exec(line)?.[2] ?? ''), 'batch'), line }
  } catch {
    return undefined
  }
}

/** Signs, hashes and verifies the batches of one grid. All three cover the exact text, including unknown fields. */
export class BatchSigner {
  readonly #crypto: Crypto
  readonly #grid: string

  constructor(crypto: Crypto, grid: string) {
    this.#crypto = crypto
    this.#grid = grid
  }

  sign(content: Content): Batch {
    const text = asciiJson(content)
    const signature = toBase64url(this.#crypto.sign(CONTEXT, [this.#grid, text]))
    return { ...content, line: `{"signature":"${signature}","batch":${text}}` }
  }

  hashOf({ line }: Batch): string {
    return toBase64url(this.#crypto.hash(LINE.exec(line)?.[2]))
  }

  isAuthentic({ chain, line }: Batch): boolean {
    const [, encoded = '', text] = LINE.exec(line) ?? []
    const signature = fromBase64url(encoded) ?? new Uint8Array()
    return this.#crypto.verify(partsOfChain(chain).node, CONTEXT, [this.#grid, text], signature)
  }

  /** Parses a line from a peer. Returns undefined unless the node of its chain signed it. */
  open(line: string): Batch | undefined {
    const batch = readBatch(line)
    return batch && this.isAuthentic(batch) ? batch : undefined
  }
}
