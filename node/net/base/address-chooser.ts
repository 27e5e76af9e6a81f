import { multiaddr } from '@multiformats/multiaddr'
import { ADDRESS_CHARS_MAX, ADDRESS_COUNT_MAX, BoundedMap } from '../../../overlay/index.ts'
import { bridgeRankOf, hostOf, isPrivate, networkOf } from './addresses.ts'

/** The number of peers' networks that are remembered. The one that has been idle longest is evicted. */
const NETWORKS_COUNT_MAX = 1_024

/** Chooses the addresses that a node advertises. A host with container bridges has more than a descriptor holds. */
export class AddressChooser {
  /** A network stays here after its connections close, so that the choice does not change with each of them. */
  readonly #peerNetworks = new BoundedMap<string, true>(NETWORKS_COUNT_MAX)

  /** Records the remote multiaddr of a connection. Returns whether it is the first one from its network. */
  noteConnection(remoteAddress: string): boolean {
    const host = hostOf(remoteAddress)
    if (host === undefined) return false
    const isNew = !this.#peerNetworks.has(networkOf(host))
    this.#peerNetworks.renew(networkOf(host), true)
    return isNew
  }

  /**
   * Returns as many addresses as a descriptor holds. It prefers the `pinned` ones, then the best of each kind, then
   * those in a peer's network, and takes bridges last. The result keeps the given order, except that bridges move to
   * the end, because peers dial in order and a ticket may have room for only the first five.
   */
  choose(addresses: readonly string[], pinned: readonly string[] = []): string[] {
    const all = [...new Set(addresses)]
      .filter((address) => address.length <= ADDRESS_CHARS_MAX)
      .map((address) => {
        const isPinned = pinned.includes(address)
        const isUsed = isPinned || this.#peerNetworks.has(networkOf(hostOf(address) ?? ''))
        return { address, isPinned, isUsed, bridgeRank: isUsed ? 0 : bridgeRankOf(address) }
      })
      .toSorted((one, other) => one.bridgeRank - other.bridgeRank)
    if (all.length <= ADDRESS_COUNT_MAX) return all.map(({ address }) => address)

    const usedFirst = all.toSorted((one, other) => Number(other.isUsed) - Number(one.isUsed))
    // The kinds take turns, so that many temporary IPv6 addresses cannot displace a second IPv4 one.
    const chosen = [...Map.groupBy(usedFirst, ({ address }) => kindOf(address)).values()]
      .flatMap((ofKind) =>
        ofKind.map(({ address, isPinned, isUsed, bridgeRank }, turn) => {
          const rank = isPinned ? 0 : turn === 0 ? 1 : isUsed ? 2 : 3 + bridgeRank
          return { address, rank, turn }
        }),
      )
      .toSorted((one, other) => one.rank - other.rank || one.turn - other.turn)
      .slice(0, ADDRESS_COUNT_MAX)
      .map(({ address }) => address)
    return all.map(({ address }) => address).filter((address) => chosen.includes(address))
  }
}

/** Returns what decides who can dial an address: its protocols, and whether it is private. */
function kindOf(address: string): string {
  const protocols = multiaddr(address)
    .getComponents()
    .map(({ name }) => name)
  return [isPrivate(hostOf(address) ?? ''), ...protocols].join()
}
