import { startTask } from '../../../lib/common/index.ts'
import { protocolMismatches } from '../../../overlay/index.ts'
import type { Log, NodeInfo, Nodes, PeerId, RoostError, Roster } from '../../../overlay/index.ts'
import type { Network } from '../../net/index.ts'
import type { AddressBook } from '../membership/index.ts'
import type { KnownNodes } from './known-nodes.ts'

const PROBE_MS = 60_000
/** The limit on nodes that one round dials. Beyond it, a version is learned only from other connections. */
const PROBES_COUNT_MAX = 256

export interface OtherVersionsParts {
  readonly network: Pick<Network, 'runtime' | 'connect' | 'isConnected' | 'otherVersions'>
  readonly remembered: Pick<KnownNodes, 'get' | 'list' | 'lastOf'>
  readonly roster: Pick<Roster, 'view'>
  readonly addressBook: Pick<AddressBook, 'contacts'>
  readonly log: Log
}

/**
 * Adds the nodes that are up with another protocol version to those that are down. Such a node cannot be used, so it
 * counts as having left. But it did so only a moment ago, however long this lasts, so no timeout replaces its replicas
 * or its copies of files.
 */
export class OtherVersions implements Pick<Nodes, 'get' | 'list'> {
  readonly #parts: OtherVersionsParts

  constructor(parts: OtherVersionsParts) {
    this.#parts = parts
  }

  /**
   * Dials the nodes that last ran another release than `release`, and from then on those that have another protocol
   * version. Returns a function that stops it.
   */
  start(release: string): () => void {
    const { network, remembered, roster, addressBook, log } = this.#parts
    const releaseOf = (id: PeerId): unknown => remembered.lastOf(id)?.attributes['RoostVersion']
    const probe = async (peers: readonly PeerId[]): Promise<void> => {
      await Promise.allSettled(peers.slice(0, PROBES_COUNT_MAX).map((peer) => network.connect(peer)))
    }
    const contacts = addressBook.contacts.map(({ peer }) => peer)
    const seen = [...roster.view.nodes.keys()].filter((id) => remembered.lastOf(id))
    void probe([...new Set([...contacts, ...seen])].filter((id) => releaseOf(id) !== release))
    const task = startTask({ runtime: network.runtime, log }, { name: 'version probes', intervalMs: PROBE_MS }, () =>
      probe(this.#listUp().map(({ id }) => id)),
    )
    return () => task.stop()
  }

  get(id: PeerId): NodeInfo | undefined {
    return this.#getUp(id) ?? this.#parts.remembered.get(id)
  }

  list(): NodeInfo[] {
    const up = this.#listUp()
    return [...up, ...this.#parts.remembered.list().filter(({ id }) => !up.some((node) => node.id === id))]
  }

  /** Names the machines that have another version, including clients. */
  mismatches(): RoostError[] {
    const { network, roster } = this.#parts
    const clients = network.otherVersions.list().flatMap((id) => {
      const { isClient, name = id } = roster.view.nodes.get(id) ?? {}
      return isClient && !roster.view.isGone(id) ? { id, name, protocol: network.otherVersions.of(id) } : []
    })
    return protocolMismatches([...this.#listUp(), ...clients].filter(({ id }) => !network.isConnected(id)))
  }

  #listUp(): NodeInfo[] {
    return this.#parts.network.otherVersions.list().flatMap((id) => this.#getUp(id) ?? [])
  }

  #getUp(id: PeerId): NodeInfo | undefined {
    const { network, remembered, roster, addressBook } = this.#parts
    const protocol = network.otherVersions.of(id)
    if (protocol === undefined) return undefined
    const listed = roster.view.nodes.get(id)
    const known = listed ?? addressBook.contacts.find(({ peer }) => peer === id)
    if (!known || listed?.isClient || roster.view.isGone(id)) return undefined
    const { name = known.name ?? id, attributes = {}, addresses = [], sequence = 0 } = remembered.lastOf(id) ?? {}
    return { id, name, state: 'left', sinceMs: network.runtime.nowMs - 1, attributes, addresses, sequence, protocol }
  }
}
