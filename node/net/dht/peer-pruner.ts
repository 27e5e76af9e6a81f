import type { PeerId, PeerStore } from '@libp2p/interface'
import type { Multiaddr } from '@multiformats/multiaddr'
import type { Log } from '../../../overlay/contract/index.ts'

/**
 * Turns off the peer store's own expiry. It drops an address an hour after first seeing it, even while the peer is
 * connected, and storing the address again does not renew it. kad-dht omits peers without addresses from its answers,
 * so lookups would find no peers after that hour. `PeerPruner` removes stale entries instead.
 */
export const NO_PEER_EXPIRY = { maxAddressAge: Infinity, maxPeerAge: Infinity }

/** The interval between sweeps, each of which reads the whole store. An unused peer survives one to two intervals. */
const SWEEP_MS = 3_600_000

export interface PeerPrunerDependencies {
  readonly store: PeerStore
  readonly log: Log
  /** Returns whether a peer is connected or in the DHT's routing table. */
  readonly isInUse: (peer: PeerId) => Promise<boolean>
  /** Lists the peers with a provider record here. kad-dht fails a whole request if one is missing from the store. */
  readonly providers?: () => Promise<ReadonlySet<string>>
  /** Returns the addresses in a peer's latest descriptor, if this node has one. */
  readonly currentAddresses: (peer: PeerId) => readonly Multiaddr[] | undefined
}

/** Bounds libp2p's peer store by use instead of by age. */
export class PeerPruner {
  readonly #dependencies: PeerPrunerDependencies
  #unused = new Set<string>()
  #timer: NodeJS.Timeout | undefined

  constructor(dependencies: PeerPrunerDependencies) {
    this.#dependencies = dependencies
  }

  start(): void {
    const onError = (error: unknown): void => this.#dependencies.log.warn({ error }, 'failed to prune the peer store')
    this.#timer = setInterval(() => void this.sweep().catch(onError), SWEEP_MS).unref()
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  /** Deletes the peers that were unused in two consecutive sweeps, and drops the former addresses of those in use. */
  async sweep(): Promise<void> {
    const { store, isInUse, currentAddresses } = this.#dependencies
    const unused = new Set<string>()
    const providers = await this.#dependencies.providers?.()
    for (const { id } of await store.all()) {
      if (providers?.has(id.toString()) || (await isInUse(id))) {
        const addresses = currentAddresses(id)
        if (addresses !== undefined) await store.patch(id, { multiaddrs: [...addresses] })
      } else if (this.#unused.has(id.toString())) await store.delete(id)
      else unused.add(id.toString())
    }
    this.#unused = unused
  }
}
