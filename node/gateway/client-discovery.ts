import { hash } from 'node:crypto'
import { asRoostError, DescriptorOwner, EXIT, mayStoreOn, RoostError, shape } from '../../overlay/index.ts'
import type { Contact, Descriptor, Discovery, PeerId, Plain, Runtime } from '../../overlay/index.ts'
import type { FindOptions, FindResult, NodeInfo, Query } from '../../overlay/contract/index.ts'
import type { GatewaySearch, GatewayView } from '../api/index.ts'
import { staggered } from '../../lib/common/index.ts'

/** How long a list of nodes is used without asking again. Each refresh costs a command one round trip. */
export const FRESH_MS = 2_000
/** How long a node may take to answer before the next one is asked as well. */
export const STAGGER_MS = 3_000
/** How long a node that has failed is asked last. */
export const AVOID_MS = 30_000
const ASKED_COUNT_MAX = 8
const MOVES_COUNT_MAX = 2
/** The most nodes whose addresses are kept for the next start. */
const CONTACTS_COUNT_MAX = 64

const keptShape = shape.record({
  gateways: shape.list(
    shape.record({ peer: shape.peerId, addresses: shape.list(shape.text(1_024), 32) }),
    CONTACTS_COUNT_MAX,
  ),
})

export interface ClientDiscoveryDependencies {
  readonly runtime: Runtime
  readonly view: (gateway: PeerId) => Promise<GatewayView>
  readonly search: (gateway: PeerId, search: GatewaySearch, signal: FindOptions['signal']) => Promise<FindResult>
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  readonly store: (kept: Plain) => void
  readonly isNetworkBooted?: (peer: PeerId) => boolean
  /** Ranks a node as a gateway. Lower is better. */
  readonly rankOf: (peer: PeerId) => number
}

export interface ClientDiscoveryOptions {
  readonly name: string
  readonly seeds: readonly Contact[]
  readonly kept: unknown
  /** The plugins that a gateway should run. */
  readonly plugins: readonly string[]
}

/**
 * A client's view of the grid. A client publishes no descriptor and does not gossip, so no node lists it, probes it or
 * chooses it for anything. It copies the node list of one node, its gateway, which also runs its searches. The choice
 * is stable while that node is up, because idempotency keys are valid only at the node that accepted a job.
 */
export class ClientDiscovery implements Discovery {
  /** Whether the gateway's list is only one of several cells. */
  isListPartial = false
  readonly #parts: ClientDiscoveryDependencies
  readonly #plugins: readonly string[]
  readonly #owner: DescriptorOwner
  readonly #listeners = new Set<(node: NodeInfo) => void>()
  /** When each contact last failed. */
  readonly #failedAtMs = new Map<PeerId, number>()
  #contacts: readonly Contact[] = []
  #nodes = new Map<PeerId, NodeInfo>()
  #gateway: PeerId | undefined
  #refreshedAtMs = -Infinity
  #refreshing: Promise<PeerId> | undefined

  constructor(parts: ClientDiscoveryDependencies, { name, seeds, kept, plugins }: ClientDiscoveryOptions) {
    this.#parts = parts
    this.#plugins = plugins
    this.#owner = new DescriptorOwner(
      { runtime: parts.runtime, onMinted: () => {} },
      { name, addresses: [], attributes: {}, startSequence: 0 },
    )
    this.#setContacts([...readContacts(kept), ...seeds])
    for (const { peer, addresses } of this.#contacts) parts.onAddress(peer, addresses)
  }

  /** The node that answered the last refresh, if any did. */
  get lastGateway(): NodeInfo | undefined {
    return this.#nodes.get(this.#gateway ?? '')
  }

  /** Brings the node list up to date, and returns the gateway. Throws `PEER_UNREACHABLE` or an admission error. */
  async gateway(): Promise<PeerId> {
    // The wall clock also counts a suspend.
    if (this.#gateway && Math.abs(this.#parts.runtime.wallMs - this.#refreshedAtMs) < FRESH_MS) return this.#gateway
    return (this.#refreshing ??= this.#refresh().finally(() => (this.#refreshing = undefined)))
  }

  /** Makes the next request check the gateway again, if `peer` is the gateway. */
  requestProbe(peer: PeerId): void {
    if (peer === this.#gateway) this.#refreshedAtMs = -Infinity
  }

  introduce(contact: Contact): void {
    this.#contacts = [contact, ...this.#contacts.filter(({ peer }) => peer !== contact.peer)].slice(
      0,
      CONTACTS_COUNT_MAX,
    )
    this.#failedAtMs.delete(contact.peer)
    // A refresh in progress may have given up on this node already.
    this.gateway()
      .catch(() => this.gateway())
      .catch(() => {})
  }

  list(): readonly NodeInfo[] {
    return [...this.#nodes.values()]
  }

  get(id: PeerId): NodeInfo | undefined {
    if (id !== this.#parts.runtime.self) return this.#nodes.get(id)
    return { id, name: this.own().name, state: 'alive', sinceMs: 0, attributes: {}, addresses: [], sequence: 0 }
  }

  isNetworkBooted(id: PeerId): boolean {
    return this.#parts.isNetworkBooted?.(id) === true
  }

  async find(query: Query, { timeoutMs, signal, among, except, onCandidate }: FindOptions): Promise<FindResult> {
    const search = { ...query, timeoutMs, ...(among && { among: [...among] }), ...(except && { except: [...except] }) }
    const gateway = await this.gateway()
    const result = await this.#parts.search(gateway, search, signal).catch(async (thrown: unknown) => {
      if (signal?.aborted) throw new RoostError('CANCELLED', 'the search was cancelled')
      if (asRoostError(thrown).exitCode !== EXIT.unreachable) throw thrown
      this.requestProbe(gateway)
      return this.#parts.search(await this.gateway(), search, signal)
    })
    for (const candidate of result.candidates) onCandidate?.(candidate)
    return result
  }

  watch(listener: (node: NodeInfo) => void): () => void {
    const subscription = (node: NodeInfo): void => listener(node)
    this.#listeners.add(subscription)
    return () => void this.#listeners.delete(subscription)
  }

  own(): Descriptor {
    return this.#owner.current()
  }

  kept(): Plain {
    return { gateways: this.#contacts.map(({ peer, addresses }) => ({ peer, addresses })) }
  }

  // A client announces nothing about itself.
  offer(): () => void {
    return () => {}
  }
  update(): void {}
  leave(): void {}

  async #refresh(): Promise<PeerId> {
    try {
      // After a suspend, the first attempt can fail on a connection that died meanwhile.
      let gateway = await this.#connect().catch(() => this.#connect())
      // The answer may reveal a better node, or that this one lacks a plugin.
      for (let count = 0; count < MOVES_COUNT_MAX && this.#candidates()[0] !== gateway; count++)
        gateway = await this.#connect()
      this.#refreshedAtMs = this.#parts.runtime.wallMs
      return (this.#gateway = gateway)
    } catch (thrown) {
      this.#gateway = undefined
      this.#setNodes(this.list().map((node) => (node.state === 'alive' ? { ...node, state: 'suspect' } : node)))
      throw explainFailure(thrown)
    }
  }

  async #connect(): Promise<PeerId> {
    const { runtime, onAddress, store } = this.#parts
    const attempts = this.#candidates().map((one) => () => this.#ask(one))
    const { peer, view } = await staggered(attempts.slice(0, ASKED_COUNT_MAX), STAGGER_MS)
    this.isListPartial = view.hasSeveralCells
    const nodes = view.nodes.filter(({ id }) => id !== runtime.self)
    for (const { id, addresses } of nodes) onAddress(id, addresses)
    this.#setNodes(nodes.map((node) => ({ ...node, sinceMs: runtime.nowMs - node.sinceMs })))
    const before = JSON.stringify(this.kept())
    // Keep earlier contacts too, because a gateway that has just started knows few nodes.
    this.#setContacts([...nodes.map(({ id, addresses }) => ({ peer: id, addresses })), ...this.#contacts])
    if (JSON.stringify(this.kept()) !== before) store(this.kept())
    return peer
  }

  async #ask(peer: PeerId): Promise<{ peer: PeerId; view: GatewayView }> {
    // A node counts as failed until it answers, so that a silent one delays only one refresh.
    this.#failedAtMs.set(peer, this.#parts.runtime.nowMs)
    const view = await this.#parts.view(peer)
    if (this.#plugins.every((name) => view.plugins.includes(name))) this.#failedAtMs.delete(peer)
    return { peer, view }
  }

  /** Returns the contacts in the order in which to ask them. */
  #candidates(): PeerId[] {
    const { nowMs } = this.#parts.runtime
    const penaltyOf = (peer: PeerId): number =>
      Math.max(0, (this.#failedAtMs.get(peer) ?? -Infinity) + AVOID_MS - nowMs)
    return this.#contacts
      .map(({ peer }) => peer)
      .filter((peer) => this.#mayBeGateway(peer))
      .sort((one, other) => penaltyOf(one) - penaltyOf(other))
  }

  /** A gateway keeps the client's jobs, secrets and catalogs. */
  #mayBeGateway(peer: PeerId): boolean {
    return mayStoreOn(this, this.#nodes.get(peer) ?? { id: peer })
  }

  /** Keeps the best contacts, in order of preference. A hash spreads clients over equally good nodes. */
  #setContacts(contacts: readonly Contact[]): void {
    const { runtime, rankOf } = this.#parts
    const unique = new Map(contacts.toReversed().map((contact) => [contact.peer, contact]))
    const keyOf = (peer: PeerId): string =>
      `${Number(this.#nodes.get(peer)?.state !== 'alive')} ${rankOf(peer)} ${hash('sha256', runtime.self + peer)}`
    this.#contacts = [...unique.values()]
      .filter(({ peer }) => this.#mayBeGateway(peer))
      .map((contact) => ({ contact, key: keyOf(contact.peer) }))
      .sort((one, other) => (one.key < other.key ? -1 : 1))
      .slice(0, CONTACTS_COUNT_MAX)
      .map(({ contact }) => contact)
    for (const id of this.#failedAtMs.keys()) if (!unique.has(id)) this.#failedAtMs.delete(id)
  }

  #setNodes(nodes: readonly NodeInfo[]): void {
    const before = this.#nodes
    this.#nodes = new Map(nodes.map((node) => [node.id, node]))
    for (const node of nodes) {
      const { state, sequence } = before.get(node.id) ?? {}
      if (state !== node.state || sequence !== node.sequence) for (const listener of this.#listeners) listener(node)
    }
  }
}

function explainFailure(cause: unknown): RoostError {
  const errors = (cause instanceof AggregateError ? cause.errors : [cause]).map((error) => asRoostError(error))
  return (
    errors.find(({ code }) => code.startsWith('CREDENTIAL_')) ??
    new RoostError('PEER_UNREACHABLE', 'this client cannot reach any node of the grid', {
      cause,
      certain: true,
      hint: "check this machine's network, and that at least one node is up; if all have moved, run `roost node net connect HOST[:PORT]`",
    })
  )
}

/** Returns the stored contacts. There are none after a join, or if this machine was a node before. */
function readContacts(kept: unknown): readonly Contact[] {
  try {
    return keptShape(kept, 'kept').gateways
  } catch {
    return []
  }
}
