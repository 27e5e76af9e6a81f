import type { PeerId } from '@libp2p/interface'
import type { KadDHT, SingleKadDHT } from '@libp2p/kad-dht'

export const KAD_PROTOCOL = '/roost/kad/1'
/** The namespace of `/roost-job/<id>` keys, which kad-dht uses to select the validator and selector. */
export const JOB_NAMESPACE = 'roost-job'

/** kad-dht, including the members that its types omit. */
export type Dht = KadDHT & {
  readonly routingTable: SingleKadDHT['routingTable'] & {
    find(peer: PeerId): Promise<PeerId | undefined>
    /** Tags the 20 closest peers, so that libp2p redials them. */
    readonly closestPeerTagger?: { stop(): void }
    add(peer: PeerId): Promise<void>
    remove(peer: PeerId): Promise<void>
  }
}
