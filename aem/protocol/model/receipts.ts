import { fromString } from 'uint8arrays/from-string'
import { toString } from 'uint8arrays/to-string'
import { shape, type PeerId, type Runtime, type ShapeOf } from '../../../overlay/index.ts'
import type { JobId } from '../base/index.ts'

/** The signature context of a worker's receipt, which signs `[job, holder]`. */
export const RECEIPT_CONTEXT = 'roost/result-backup/1'
/** The signature context of a holder's receipt for the next holder, which signs `[job, worker, holder]`. */
const HANDOVER_CONTEXT = 'roost/result-handover/1'
/** The most nodes that can hold a backup, one after another. */
export const RECEIPTS_COUNT_MAX = 256

/** The nodes that have held a job's backups, each with the signature of the one before it, in hexadecimal. */
export const receiptChain = shape.list(
  shape.record({ holder: shape.peerId, receipt: shape.text(128) }),
  RECEIPTS_COUNT_MAX,
)
export type ReceiptChain = ShapeOf<typeof receiptChain>

/** The backups of the units that `node` ran for a job. */
interface Subject {
  readonly jobId: JobId
  readonly node: PeerId
}

/** Returns whether a chain leads from the worker to `holder`, with a valid receipt at each step. */
export function isChainTo(holder: PeerId, chain: ReceiptChain, subject: Subject, crypto: Runtime['crypto']): boolean {
  const { jobId, node } = subject
  const isValid = (link: ReceiptChain[number], at: number): boolean => {
    if (!/^([0-9a-f]{2})+$/.test(link.receipt)) return false
    const signature = fromString(link.receipt, 'hex')
    if (at === 0) return crypto.verify(node, RECEIPT_CONTEXT, [jobId, link.holder], signature)
    return crypto.verify(chain[at - 1]!.holder, HANDOVER_CONTEXT, [jobId, node, link.holder], signature)
  }
  return chain.at(-1)?.holder === holder && chain.every(isValid)
}

/** Signs backups over to `holder`, given the chain that leads to this node. */
export function extendChain(
  chain: ReceiptChain,
  holder: PeerId,
  { jobId, node }: Subject,
  crypto: Runtime['crypto'],
): ReceiptChain {
  const receipt = toString(crypto.sign(HANDOVER_CONTEXT, [jobId, node, holder]), 'hex')
  return [...chain, { holder, receipt }]
}
