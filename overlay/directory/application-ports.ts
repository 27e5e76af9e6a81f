import type { CallEnv, PeerId } from '../env/index.ts'
import type { ApplicationReply, ApplicationRequest } from './application-messages.ts'
import type { MemberStatement } from './application-record.ts'

/** The services that the application directory needs from its host. */
export interface ApplicationPorts {
  /** Fingerprint of the VO's authority. */
  readonly vo: string
  /**
   * Returns up to `count` nodes closest to a DHT key, closest first, possibly including this node. Nodes known to be
   * down are excluded. The result may be approximate.
   */
  closest(key: Uint8Array, count: number): Promise<readonly PeerId[]>
  /** Returns whether a node is known to be dead or to have left. Its records are then ignored. */
  isGone(peer: PeerId): boolean
  /** Verifies a signed `PUBLISH_ACTION` request and returns the signer. Throws if it is invalid. */
  checkMember(statement: MemberStatement): { readonly id: PeerId }
  /** Reports that a peer sent something invalid. */
  onRefused(peer: PeerId, reason: string): void
}

export type ApplicationEnv = CallEnv<ApplicationRequest, ApplicationReply>

/** The number of replicas per shard. If half of all nodes fail, about 7 of 8 shards keep at least three. */
export const SHARD_REPLICA_COUNT = 8

/**
 * The timeout for a request to a directory replica, after which the next one is tried. A live replica replies within
 * milliseconds.
 */
export const CALL_MS = 2_000
