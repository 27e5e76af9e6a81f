import type { CallEnv, PeerId } from '../env/index.ts'
import type { ApplicationReply, ApplicationRequest } from './application-messages.ts'
import type { MemberStatement } from './application-record.ts'

/** Provider records in the DHT. A record says that a node had something, so readers confirm it with that node. */
export interface Providers {
  /** Whether lookups may also use other means: the setting `discovery.fallbacks`. */
  readonly hasFallback: boolean
  /** Keeps this node listed under a key. Idempotent. Resolves after the first attempt, and never rejects. */
  provide(key: string): Promise<void>
  /** Stops republishing a key. Its records expire within two days. */
  withdraw(key: string): void
  /** Returns the nodes listed under a key. Throws `PEER_UNREACHABLE` if no node near the key answers. */
  find(key: string): Promise<readonly PeerId[]>
}

/** Returns the key that the publishers of a name provide, whichever owner they publish for. */
export function nameKey(name: string): string {
  return `application ${name}`
}

/** The services that the application directory needs from its host. */
export interface ApplicationPorts {
  /** Fingerprint of the VO's authority. */
  readonly vo: string
  /** Absent if the host has no DHT, so that only the shards are used. */
  readonly providers?: Providers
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
