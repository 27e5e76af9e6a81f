import type { PeerInfo } from '@libp2p/interface'
import { peerIdFromString } from '@libp2p/peer-id'
import { BoundedMap, type Attributes, type PeerId } from '../../../overlay/index.ts'
import { messageOf, type Reporter } from './callbacks.ts'
import type { EmbeddedNetwork } from './embedded-network.ts'
import { LABELS_ATTRIBUTE, usageError } from './options.ts'
import type { ResourceDiscoveryComponents, ResourcePeer } from './types.ts'

/** The number of peers whose announcement is remembered. An evicted one is announced again. */
const ANNOUNCED_COUNT_MAX = 20_000

export interface FoundPeersDependencies {
  readonly peerStore: ResourceDiscoveryComponents['peerStore']
  readonly network: EmbeddedNetwork
  readonly reporter: Reporter
  /** Called for a peer that is new or has new addresses. */
  readonly onPeer: (peer: PeerInfo) => void
}

/** Hands the peers that discovery finds to the application and to its libp2p. */
export class FoundPeers {
  readonly #parts: FoundPeersDependencies
  readonly #announced = new BoundedMap<PeerId, string>(ANNOUNCED_COUNT_MAX)

  constructor(parts: FoundPeersDependencies) {
    this.#parts = parts
  }

  /** Describes a peer. Copies the attributes, because they may belong to a signed descriptor. */
  describe(peer: PeerId, attributes: Attributes): ResourcePeer {
    const shown = Object.entries(attributes).filter(([name]) => name !== LABELS_ATTRIBUTE)
    const multiaddrs = this.#parts.network.addressesOf(peer)
    return { id: peerIdFromString(peer), multiaddrs, attributes: structuredClone(Object.fromEntries(shown)) }
  }

  /** Puts a peer into the peer store, so that it can be dialed by its id, and announces it. Never rejects. */
  async store({ id, multiaddrs }: PeerInfo): Promise<void> {
    const { peerStore, network, reporter } = this.#parts
    if (id.toString() === network.host.self || multiaddrs.length === 0) return
    try {
      const { addresses } = await peerStore.merge(id, { multiaddrs })
      // Up to libp2p 3.3 at least, an expired address stays expired unless a write without it has removed it.
      if (addresses.length < multiaddrs.length) {
        await peerStore.merge(id, {})
        await peerStore.merge(id, { multiaddrs })
      }
    } catch (cause) {
      reporter.report('peerStore', usageError(`cannot add peers to libp2p's peer store: ${messageOf(cause)}`, cause))
    }
    this.#announce({ id, multiaddrs })
  }

  /** Announces a member of this node's cell, unless that has happened or it is not admitted. Never rejects. */
  async noteMember(peer: PeerId): Promise<void> {
    const { network } = this.#parts
    const multiaddrs = network.addressesOf(peer)
    if (peer === network.host.self || multiaddrs.length === 0 || this.#announced.get(peer) === multiaddrs.join()) return
    if (await network.admits(peer)) this.#announce({ id: peerIdFromString(peer), multiaddrs })
  }

  /** Has a member announced again if it returns. */
  noteGone(peer: PeerId): void {
    this.#announced.delete(peer)
  }

  #announce({ id, multiaddrs }: PeerInfo): void {
    if (this.#announced.get(id.toString()) === multiaddrs.join()) return
    this.#announced.renew(id.toString(), multiaddrs.join())
    this.#parts.onPeer({ id, multiaddrs })
  }
}
