import { createHash, hash } from 'node:crypto'
import type { PeerId } from '@libp2p/interface'
import type { KadDHT, KadDHTComponents, MessageType, QueryEvent, SingleKadDHT } from '@libp2p/kad-dht'
import { peerIdFromString } from '@libp2p/peer-id'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { BoundedMap, type NodeInfo } from '../../../overlay/index.ts'
import { isRelayed } from '../base/index.ts'

export const KAD_PROTOCOL = '/roost/kad/1'
/** The namespace of `/roost-job/<id>` keys, which kad-dht uses to select the validator and selector. */
export const JOB_NAMESPACE = 'roost-job'

/** kad-dht, including the members that its types omit. */
export type Dht = KadDHT & {
  readonly components: Pick<KadDHTComponents, 'connectionManager'>
  readonly providers: { getProviders(key: CID): Promise<PeerId[]> }
  readonly network: Record<
    'sendRequest' | 'sendMessage',
    (to: PeerId, message: KadMessage, options: { signal: AbortSignal; path: object }) => AsyncIterable<QueryEvent>
  >
  readonly routingTable: SingleKadDHT['routingTable'] & {
    find(peer: PeerId): Promise<PeerId | undefined>
    closestPeers(position: Uint8Array, options: { count: number }): PeerId[]
    /** Tags the 20 closest peers, so that libp2p redials them. */
    readonly closestPeerTagger?: { stop(): void }
    add(peer: PeerId): Promise<void>
    remove(peer: PeerId): Promise<void>
  }
}

export interface KadMessage {
  readonly type: MessageType
  readonly key: Uint8Array
  readonly providers?: readonly { readonly id: Uint8Array; readonly multiaddrs: readonly Uint8Array[] }[]
}

const POSITIONS_COUNT_MAX = 20_000
const peerPositions = new BoundedMap<string, number>(POSITIONS_COUNT_MAX)

const SHA2_256 = 0x12
const RAW_CODEC = 0x55

/** Returns the key of a text's provider records. */
export function contentKey(text: string): CID {
  return CID.createV1(RAW_CODEC, createDigest(SHA2_256, createHash('sha256').update(text).digest()))
}

/** Returns a position in the key space. The first 32 bits are enough to order the nodes near a key. */
export function positionOf(key: Uint8Array): number {
  return hash('sha256', key, 'buffer').readUInt32BE()
}

export function positionOfPeer(peer: string): number {
  let position = peerPositions.get(peer)
  if (position === undefined) {
    position = positionOf(peerIdFromString(peer).toMultihash().bytes)
    peerPositions.renew(peer, position)
  }
  return position
}

/** Returns whether a member answers DHT requests. One behind a relay does not. */
export function servesDht({ state, addresses }: NodeInfo): boolean {
  return state === 'alive' && !addresses.some(isRelayed)
}
