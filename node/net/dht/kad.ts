import type { PeerId } from '@libp2p/interface'
import type { KadDHT, SingleKadDHT } from '@libp2p/kad-dht'

export const KAD_PROTOCOL = '/roost/kad/1'
/** The first part of a key in the DHT, `/roost-job/<id>`, by which kad-dht picks validator and selector. */
export const JOB_NAMESPACE = 'roost-job'

/** What of kad-dht its types leave out. */
export type Dht = KadDHT & {
  readonly routingTable: SingleKadDHT['routingTable'] & {
    find(peer: PeerId): Promise<PeerId | undefined>
    remove(peer: PeerId): Promise<void>
  }
}
