import { shape, type CallEnv, type CallWire, type ShapeOf } from '../env/index.ts'
import { BATCH_CHARS_MAX, chainName } from './batch.ts'
import { auditQueryShape } from './record.ts'

/** The signed action with which a member lets one node read the audit log for them. Its body is `{ node }`. */
export const AUDIT_ACTION = 'vo.audit'

/** A message takes no more batches once it has this size. */
export const PAGE_CHARS = 128 * 1024
export const PAGE_COUNT_MAX = 1_024
export const FAULTS_COUNT_MAX = 16

const line = shape.text(BATCH_CHARS_MAX)
const lines = shape.list(line, PAGE_COUNT_MAX)
const index = shape.integer()
/** A signed `AUDIT_ACTION` request, as base64-encoded CBOR. */
const proof = shape.text(8_192)

const fault = shape.record({
  kind: shape.oneOf('edited', 'gap', 'truncated', 'fork'),
  /** The first and last batch concerned. */
  from: index,
  to: index,
})
export type ChainFault = ShapeOf<typeof fault>

const request = shape.union({
  /** Stores batches of a chain. Replies `copied`. */
  copy: shape.record({ chain: chainName, lines }),
  /** Asks for the batches that hold the newest matches, except for the first `skip`. Replies `batches`. */
  search: shape.record({ proof, query: auditQueryShape, skip: index }),
  /** Asks a node to check its first readable chain whose name follows `after`. Replies `checked`, or `done`. */
  check: shape.record({ proof, after: shape.text(256) }),
  /** Asks for the sender's own batches from this position on. Replies `batches`, all of one chain. */
  reclaim: shape.record({ chain: shape.text(256), index }),
  /** Asks for one batch. Replies `batches`. */
  read: shape.record({ proof, chain: chainName, index }),
})

const reply = shape.union({
  batches: shape.record({ lines, hasMore: shape.optional(shape.boolean) }),
  checked: shape.record({
    chain: chainName,
    recordsCount: index,
    last: shape.optional(line),
    faults: shape.list(fault, FAULTS_COUNT_MAX),
  }),
  /** `next` is the index after the last stored batch. Only the chain's node gets that batch, and only if it sent none. */
  copied: shape.record({ next: index, last: shape.optional(line) }),
  done: shape.record({}),
})

export type AuditRequest = ShapeOf<typeof request>
export type AuditReply = ShapeOf<typeof reply>
export type AuditEnv = CallEnv<AuditRequest, AuditReply>

export const auditWire: CallWire<AuditRequest, AuditReply> = {
  id: '/roost/audit/1',
  messageBytesMax: 256 * 1024,
  parseRequest: (value) => request(value, 'request'),
  parseReply: (value) => reply(value, 'reply'),
}
