import { shape, type Crypto, type PeerId, type Plain } from '../../../overlay/index.ts'
import { unitExit, unitId, unitUsage, wallMs, type UnitExit } from '../base/index.ts'
import { CORES_MAX, NAME_CHARS_MAX, GPUS_MAX } from '../jobspec/index.ts'
import { hideExitReason } from './hidden-failure.ts'
import { fractionOf } from './unit-gpu.ts'
import type { UnitEvent } from './unit-log.ts'
import type { UnitOrder } from './unit-order.ts'
import { packedResults, SYNCED_COUNT_MAX } from './ranges.ts'

/**
 * The usage of one unit, signed by the node that ran it. It is derived from the unit's log alone, so a resent record is
 * identical even after a restart. Stores can therefore deduplicate records by unit id.
 */
export type UsageRecord = ReturnType<typeof usageRecord>

/** The size of an Ed25519 signature (RFC 8032). */
const SIGNATURE_BYTES = 64
const CONTEXT = 'roost/aem/usage/1'

const fields = {
  unitId,
  /** The job's name. */
  name: shape.text(NAME_CHARS_MAX),
  owner: shape.peerId,
  node: shape.peerId,
  /** The origin: the node at which the job was submitted. */
  home: shape.peerId,
  /** The allocated cores. */
  cores: shape.integer(1, CORES_MAX),
  memoryBytes: shape.optional(shape.integer()),
  /** The allocated GPUs in thousandths. A shared device counts by the unit's part of its memory. */
  milliGpus: shape.optional(shape.integer(1, 1_000 * GPUS_MAX)),
  /** By the worker's clock. Equal to `endedAtMs` if no process ever ran. */
  startedAtMs: wallMs,
  endedAtMs: wallMs,
  exit: unitExit,
  usage: unitUsage,
  /** Set in a record that covers several array elements (`range-usage.ts`). */
  elements: shape.optional(packedResults(SYNCED_COUNT_MAX)),
} as const

const signedFields = shape.record(fields)

export const usageRecord = shape.record({ ...fields, signature: shape.bytes(SIGNATURE_BYTES) })

/** Builds and signs the record of an exited unit. Returns undefined for other units and for reservations. */
export function recordOf(
  order: UnitOrder,
  log: readonly Omit<UnitEvent, 'order'>[],
  signer: Signer,
): UsageRecord | undefined {
  const find = <Type extends UnitEvent['type']>(type: Type) =>
    log.find((event) => event.type === type) as Extract<UnitEvent, { type: Type }> | undefined
  const exited = find('exited')
  if (!exited || order.reserved) return undefined
  const { unitId: id, name, owner, controller: origin, cores, memoryBytes } = order
  return signRecord(
    {
      unitId: id,
      name,
      owner,
      node: signer.self,
      home: origin,
      cores,
      memoryBytes,
      milliGpus: Math.ceil(1_000 * gpuCountOf(order)) || undefined,
      startedAtMs: find('started')?.atMs ?? exited.atMs,
      endedAtMs: exited.atMs,
      exit: hideExitReason(withoutOptionalReason(exited.exit)),
      usage: exited.usage ?? {},
    },
    signer,
  )
}

export interface Signer {
  readonly self: PeerId
  readonly crypto: Pick<Crypto, 'sign'>
}

/** Validates and signs the fields of a record. */
export function signRecord(record: object, { crypto }: Pick<Signer, 'crypto'>): UsageRecord {
  const signed = signedFields(record, 'record')
  return { ...signed, signature: crypto.sign(CONTEXT, signed as Plain) }
}

/** Removes the reasons that an exit can do without. Every member may read a record. */
function withoutOptionalReason(exit: UnitExit): UnitExit {
  if (exit.kind === 'signalled') return { kind: exit.kind, signal: exit.signal }
  return exit.kind === 'timeout' || exit.kind === 'unleased' || exit.kind === 'oom' ? { kind: exit.kind } : exit
}

/** Counts a unit's GPUs. If a batch system chooses the devices, only the request is known. */
function gpuCountOf({ devices, gpus }: UnitOrder): number {
  return devices?.reduce((sum, device) => sum + fractionOf(device), 0) ?? gpus?.count ?? 0
}

/** Returns whether the record was signed by the node that it names. */
export function isAuthenticRecord(record: UsageRecord, crypto: Pick<Crypto, 'verify'>): boolean {
  const signed = signedFields(record, 'record') as Plain
  return crypto.verify(record.node, CONTEXT, signed, record.signature)
}

/** The maximum number of records in one message. A record is typically 400 bytes, and at most 3 kB. */
export const KEPT_COUNT_MAX = 64
