import type { Peer, PeerData, PeerId, PeerStore } from '@libp2p/interface'

/** Peers at hand; beyond it the one that was read or written longest ago comes from the disk again. */
export const CACHED_COUNT_MAX = 128
/** Addresses and tags expire in the store, which is seen so much later at most. */
export const CACHED_MS = 60_000

/**
 * Has libp2p's peer store keep in memory whom it is asked about, and write only what is news. Each answer of the DHT names twenty peers: who gives it reads and
 * decodes each from the disk, and who gets it reads, merges and writes each; so do both ends of every new stream. That was most of what a look-up cost.
 */
export function cachePeers(store: PeerStore, nowMs: () => number = () => performance.now()): void {
  const cached = new Map<string, { readonly peer: Promise<Peer | undefined>; readonly atMs: number }>()
  const known = async (id: PeerId): Promise<Peer | undefined> => {
    const entry = cached.get(id.toString())
    return entry && nowMs() - entry.atMs < CACHED_MS ? entry.peer : undefined
  }
  // The store takes what it is asked about one peer in turn: so what was asked last gives that peer as it is.
  const keep = (id: PeerId, peer: Promise<Peer>): Promise<Peer> => {
    cached.delete(id.toString())
    cached.set(id.toString(), { peer: peer.catch(() => undefined), atMs: nowMs() })
    if (cached.size > CACHED_COUNT_MAX) cached.delete(cached.keys().next().value!)
    return peer
  }
  const { get, save, patch, merge, delete: remove } = store
  store.get = async (id, options) => (await known(id)) ?? keep(id, get.call(store, id, options))
  store.save = (id, data, options) => keep(id, save.call(store, id, data, options))
  store.patch = (id, data, options) => keep(id, patch.call(store, id, data, options))
  store.merge = async (id, data, options) => {
    const peer = onlyAdds(data) ? await known(id) : undefined
    return peer && hasAll(peer, data) ? peer : keep(id, merge.call(store, id, data, options))
  }
  store.delete = (id, options) => remove.call(store, id, options).finally(() => cached.delete(id.toString()))
}

function onlyAdds(data: PeerData): boolean {
  return Object.keys(data).every((field) => field === 'multiaddrs' || field === 'protocols')
}

function hasAll(peer: Peer, { multiaddrs = [], protocols = [] }: PeerData): boolean {
  return (
    protocols.every((protocol) => peer.protocols.includes(protocol)) &&
    multiaddrs.every((address) => peer.addresses.some(({ multiaddr }) => multiaddr.equals(address)))
  )
}
