import { KEEP_ALIVE } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { PeerId } from '../../overlay/index.ts'
import type { Gate } from './admission/index.ts'
import type { Dialer } from './connections/index.ts'
import { GRID_PROTOCOL } from './messaging/index.ts'
import type { GridNode } from './stack/index.ts'
import { pathOf } from './transport/index.ts'
import type { ConnectionPool } from './trimmer.ts'

/** The tag with which kad-dht makes libp2p redial its closest peers. */
const REDIAL_TAG = `${KEEP_ALIVE}-kad-dht`

export interface GridPoolDependencies {
  readonly node: GridNode
  readonly gate: Gate
  readonly dialer: Dialer
  /** Returns whether this node must stay connected to a peer even without traffic. */
  readonly needs: (peer: PeerId) => boolean
}

/** Presents a daemon's connections to the trimmer. */
export function createGridPool({ node: { libp2p }, gate, dialer, needs }: GridPoolDependencies): ConnectionPool {
  return {
    count: () => gate.connections().length,
    peers: () => gate.peers(),
    connectionsWith: (peer) => libp2p.getConnections(peerIdFromString(peer)),
    canSpare: (peer) => !needs(peer) && dialer.knowsAddressOf(peer),
    isSpare: (connection) =>
      pathOf(connection) === 'tcp' &&
      connection.streams.every(({ protocol }) => protocol === GRID_PROTOCOL || /^\/(meshsub|ipfs)\//.test(protocol)),
    async prepare(peer) {
      const { id, tags } = await libp2p.peerStore.get(peerIdFromString(peer))
      if (tags.has(REDIAL_TAG)) await libp2p.peerStore.merge(id, { tags: { [REDIAL_TAG]: undefined } })
      return true
    },
    hold: (peer) => dialer.hold(peer),
    onLost: (listener) => void gate.onLost(listener),
  }
}
