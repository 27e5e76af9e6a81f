import { KEEP_ALIVE, type Connection } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import type { PeerId } from '../../../overlay/index.ts'
import type { ConnectionPool } from '../trimmer.ts'
import type { EmbeddedNetwork } from './embedded-network.ts'
import type { ResourceDiscoveryComponents } from './types.ts'

/** libp2p's default for `maxConnections`. */
const CONNECTIONS_COUNT_MAX = 300
/** The protocols with which libp2p maintains every connection. */
const UPKEEP_PROTOCOLS = /^\/[^/]+\/(ping|id|id\/push)\/1\.0\.0$/

/**
 * Presents an application's connections to the trimmer. One with a stream of the application, or to a peer with a
 * keep-alive tag, is never closed. One that the application has dialed, or to a peer with another tag, is closed only
 * if either end is nearly full. Otherwise a bootstrap node would fill up with the nodes that have joined by dialing it.
 */
export class ApplicationPool implements ConnectionPool {
  readonly #components: ResourceDiscoveryComponents
  readonly #network: EmbeddedNetwork
  readonly #needs: (peer: PeerId) => boolean
  readonly onLost: ConnectionPool['onLost']

  constructor(
    components: ResourceDiscoveryComponents,
    network: EmbeddedNetwork,
    { needs, onLost }: { readonly needs: (peer: PeerId) => boolean; readonly onLost: ConnectionPool['onLost'] },
  ) {
    this.#components = components
    this.#network = network
    this.#needs = needs
    this.onLost = onLost
  }

  /** The number of connections at which libp2p refuses new ones. */
  get countMax(): number {
    return this.#components.connectionManager.getMaxConnections?.() ?? CONNECTIONS_COUNT_MAX
  }

  count(): number {
    return this.#components.connectionManager.getConnections().length
  }

  peers(): readonly PeerId[] {
    return this.#network.connectedPeers()
  }

  connectionsWith(peer: PeerId): readonly Connection[] {
    return this.#network.connectionsWith(peer)
  }

  canSpare(peer: PeerId, isUrgent: boolean): boolean {
    const network = this.#network
    if (this.#needs(peer) || network.addressesOf(peer).length === 0 || network.ownAddresses().length === 0) return false
    if (isUrgent) return true
    const isOurs = (connection: Connection): boolean =>
      connection.direction === 'inbound' || network.hasDialed(connection)
    return network.isListening() && this.connectionsWith(peer).every(isOurs)
  }

  isSpare({ streams }: Connection): boolean {
    return streams.every(({ protocol }) => protocol === this.#network.protocol || UPKEEP_PROTOCOLS.test(protocol))
  }

  async prepare(peer: PeerId, isUrgent: boolean): Promise<boolean> {
    const { connectionManager, peerStore } = this.#components
    const multiaddrs = this.#network.addressesOf(peer)
    if ((await connectionManager.isDialable?.(multiaddrs, { runOnLimitedConnection: true })) === false) return false
    // With the addresses in the peer store, the application can still dial the peer by its id.
    const stored = await peerStore.merge(peerIdFromString(peer), { multiaddrs })
    return [...stored.tags.keys()].every((tag) => isUrgent && !tag.startsWith(KEEP_ALIVE))
  }
}
