import { shape, type Crypto, type PeerId, type Plain } from '../../../overlay/index.ts'
import { unitExit, unitId, unitUsage, wallMs } from '../base/index.ts'
import { CORES_MAX, NAME_CHARS_MAX } from '../spec/index.ts'
import type { UnitEvent } from './unit-log.ts'
import type { UnitOrder } from './unit-order.ts'

/**
 * What one unit of one attempt has used, in the word of the node that ran it. It follows from the unit's log alone, so that a node that tells it again, be it
 * after a restart, tells the very same; and the unit's id is its name. So whoever keeps records keeps each once, however often and from whomever it comes.
 */
export type UsageRecord = ReturnType<typeof usageRecord>

/** Ed25519 (RFC 8032). */
const SIGNATURE_BYTES = 64
const CONTEXT = 'roost/aem/usage/1'

const fields = {
  unitId,
  /** The job's. */
  name: shape.text(NAME_CHARS_MAX),
  owner: shape.peerId,
  node: shape.peerId,
  /** Where the job was submitted. */
  home: shape.peerId,
  /** What was promised to it. */
  cores: shape.integer(1, CORES_MAX),
  memoryBytes: shape.optional(shape.integer()),
  /** By the clock of the node; of one whose process never ran both are its end. */
  startedAtMs: wallMs,
  endedAtMs: wallMs,
  exit: unitExit,
  usage: unitUsage,
} as const

const signedFields = shape.record(fields)

export const usageRecord = shape.record({ ...fields, signature: shape.bytes(SIGNATURE_BYTES) })

/** The record of a unit that was started and has ended; undefined of any other, and of one that only kept room. */
export function recordOf(
  order: UnitOrder,
  log: readonly Omit<UnitEvent, 'order'>[],
  { self, crypto }: { readonly self: PeerId; readonly crypto: Pick<Crypto, 'sign'> },
): UsageRecord | undefined {
  const find = <Type extends UnitEvent['type']>(type: Type) =>
    log.find((event) => event.type === type) as Extract<UnitEvent, { type: Type }> | undefined
  const exited = find('exited')
  if (!exited || order.reserved) return undefined
  const { unitId: id, name, owner, controller: origin, cores, memoryBytes } = order
  const signed = signedFields(
    {
      unitId: id,
      name,
      owner,
      node: self,
      home: origin,
      cores,
      memoryBytes,
      startedAtMs: find('started')?.atMs ?? exited.atMs,
      endedAtMs: exited.atMs,
      exit: exited.exit,
      usage: exited.usage ?? {},
    },
    'record',
  )
  return { ...signed, signature: crypto.sign(CONTEXT, signed as Plain) }
}

/** Whether the node that it names has said so. */
export function isAuthenticRecord(record: UsageRecord, crypto: Pick<Crypto, 'verify'>): boolean {
  const signed = signedFields(record, 'record') as Plain
  return crypto.verify(record.node, CONTEXT, signed, record.signature)
}

/** Records in one message: each has some 400 bytes, and three kilobytes where names and reasons are as long as may be. */
export const KEPT_COUNT_MAX = 64
