import type { Connection } from '@libp2p/interface'
import type { PeerId } from '../../../overlay/index.ts'
import type { Gate } from '../admission/index.ts'
import type { GridNode } from '../stack/index.ts'

/** How long gossipsub gets to notice that its streams have closed. */
const SETTLE_MS = 1_000

/** The method through which libp2p reports a connection to gossipsub. */
interface PubsubTopology {
  onPeerConnected(peer: Connection['remotePeer'], connection: Connection): void
}

/**
 * Keeps long-lived streams on the best connection. `onDirect` is called when a relayed peer gains a direct connection.
 * The relayed one stays open for the tunnels and responses that are using it.
 */
export function followBestPath({ libp2p }: GridNode, gate: Gate, onDirect: (peer: PeerId) => void): void {
  gate.onConnection(({ direct, remotePeer }) => {
    if (direct && libp2p.getConnections(remotePeer).some((other) => !other.direct)) onDirect(remotePeer.toString())
  })
  // gossipsub reopens its streams only for a new connection, not on one that remains.
  libp2p.addEventListener('connection:close', ({ detail: { direct, remotePeer } }) => {
    if (direct && gate.connectionTo(remotePeer.toString())?.direct !== false) return
    setTimeout(() => {
      const remaining = gate.connectionTo(remotePeer.toString())
      if (remaining) (libp2p.services.pubsub as unknown as PubsubTopology).onPeerConnected(remotePeer, remaining)
    }, SETTLE_MS).unref()
  })
}
