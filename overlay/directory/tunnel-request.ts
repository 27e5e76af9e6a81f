import { shape } from '../env/index.ts'
import type { PeerId, ShapeOf } from '../env/index.ts'
import { parseSignedStatement } from '../vo/index.ts'
import {
  APPLICATION_NAME_CHARS_MAX,
  ENDPOINTS_COUNT_MAX,
  INSTANCE_CHARS_MAX,
  OWNER_CHARS_MAX,
  ownerOf,
  claimedOwnerOf,
} from './application-record.ts'
import type { SignedApplicationRecord } from './application-record.ts'

/** Asks a publisher for a tunnel to one of its endpoints, identified by its index in the record. */
const tunnelRequest = shape.record({
  name: shape.text(APPLICATION_NAME_CHARS_MAX),
  instance: shape.text(INSTANCE_CHARS_MAX),
  /** The expected owner, in case the node has since published the name for another. */
  owner: shape.optional(shape.text(OWNER_CHARS_MAX)),
  endpoint: shape.integer(0, ENDPOINTS_COUNT_MAX - 1),
  /** A guest's signed `GUEST_ACTION`. Without it, the node connects for its own user. */
  guest: shape.optional(parseSignedStatement),
  /** Whether the caller only asks if it may connect. */
  isProbe: shape.optional(shape.boolean),
})

export type TunnelRequest = ShapeOf<typeof tunnelRequest>

export function parseTunnelRequest(value: unknown): TunnelRequest {
  return tunnelRequest(value, 'tunnel request')
}

/** A possible destination for a tunnel. */
export interface TunnelTarget {
  readonly publisher: PeerId
  readonly request: TunnelRequest
}

/** Returns a target for every endpoint of these records. */
export function tunnelTargets(records: readonly SignedApplicationRecord[]): TunnelTarget[] {
  return records.flatMap((signed) => {
    const { record } = signed
    const { name, publisher, instance, endpoints } = record
    // The publisher knows a copy of a service by its job.
    const owner = (claimedOwnerOf(signed) && record.job) || ownerOf(record)
    return endpoints.map((_, endpoint) => ({ publisher, request: { name, instance, owner, endpoint } }))
  })
}
