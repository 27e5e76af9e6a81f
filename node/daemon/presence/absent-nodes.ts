import { startTask } from '../../../lib/common/index.ts'
import { boundedJson } from '../../../lib/http/index.ts'
import type { Discovery, Log, NodeInfo, PeerId } from '../../../overlay/index.ts'
import { gatewayViewSchema } from '../../api/index.ts'
import { Rejoiner, type Network } from '../../net/index.ts'
import { START_MS, type KnownNodes, type SignedNode } from './known-nodes.ts'

const TICK_MS = 5_000
/** The pause between two requests for a peer's absent nodes doubles up to this. */
const ASK_PAUSE_MS_MAX = 3_600_000
const ASK_TIMEOUT_MS = 10_000
const REPLY_BYTES_MAX = 32 * 1024 ** 2

export interface AbsentNodesParts {
  readonly network: Pick<Network, 'self' | 'runtime' | 'connect' | 'connected' | 'peerFetch'>
  readonly discovery: Pick<Discovery, 'list' | 'watch' | 'introduce' | 'hasSeveralCells'>
  readonly remembered: KnownNodes
  /** Lists the roster's active nodes, without clients. */
  enrolled(): readonly Pick<NodeInfo, 'id' | 'name'>[]
  readonly log: Log
}

/**
 * Lets any two nodes that are up find each other, even if they have never been up together. A node asks its peers for
 * the signed descriptors of the nodes that are down, and dials those in turn. A returning node usually dials first, so
 * this matters if it knows nobody who is up.
 */
export class AbsentNodes {
  readonly #parts: AbsentNodesParts
  readonly #rejoiner: Rejoiner
  /** When each enrolled node was first found to be missing from the list of nodes. */
  #unlistedSinceMs = new Map<PeerId, number>()
  #askAtMs = -Infinity
  #askPauseMs = TICK_MS

  constructor(parts: AbsentNodesParts) {
    this.#parts = parts
    const { network, discovery, log } = parts
    this.#rejoiner = new Rejoiner({
      runtime: network.runtime,
      log,
      async join(contact) {
        await network.connect(contact.peer)
        discovery.introduce(contact)
      },
    })
  }

  /** Starts asking and dialling. Returns a function that stops it. */
  start(): () => void {
    const { network, discovery, log } = this.#parts
    const host = { runtime: network.runtime, log }
    const tasks = [
      startTask(host, { name: 'absent node listing', intervalMs: TICK_MS, keepsPace: true }, () => this.ask()),
      startTask(host, { name: 'absent node dialling', intervalMs: TICK_MS, keepsPace: true }, () => this.dial()),
    ]
    // The node that has admitted a newcomer may be gone by the first tick.
    const unwatch = discovery.watch(({ id, state }) => {
      if (id === network.self || state !== 'alive') return
      unwatch()
      void this.ask()
    })
    return () => {
      unwatch()
      for (const task of tasks) task.stop()
    }
  }

  /**
   * Returns the enrolled nodes that discovery does not list: as suspect those that have not been heard from since a
   * recent start, and as dead those of which only the name is known.
   */
  unlisted(): NodeInfo[] {
    const { network, remembered } = this.#parts
    return this.#findUnlisted().flatMap(({ id, name }): NodeInfo | [] => {
      const last = remembered.lastOf(id)
      if (last) return { ...last, state: 'suspect' }
      const sinceMs = this.#unlistedSinceMs.get(id) ?? Infinity
      // A newcomer's descriptor arrives a little after its admission.
      if (network.runtime.nowMs - sinceMs < START_MS) return []
      return { id, name, state: 'dead', sinceMs, attributes: {}, addresses: [], sequence: 0 }
    })
  }

  /** Fetches the absent nodes of a live peer, if that is due. Never rejects. */
  async ask(): Promise<void | 'idle'> {
    const { network, discovery, remembered, log } = this.#parts
    const { nowMs, rng } = network.runtime
    const unlisted = this.#findUnlisted()
    this.#unlistedSinceMs = new Map(unlisted.map(({ id }) => [id, this.#unlistedSinceMs.get(id) ?? nowMs]))
    const others = discovery.list().filter(({ id }) => id !== network.self)
    const live = others.flatMap(({ id, state }) => (state === 'alive' ? id : []))
    if (live.length === 0) {
      // Nodes may join and leave again while this one is cut off.
      this.#askAtMs = -Infinity
      this.#askPauseMs = TICK_MS
      return 'idle'
    }
    const isComplete = unlisted.length === 0 && live.length === others.length && !discovery.hasSeveralCells?.()
    if (isComplete || nowMs < this.#askAtMs) return 'idle'
    this.#askAtMs = nowMs + this.#askPauseMs
    this.#askPauseMs = Math.min(4 * this.#askPauseMs, ASK_PAUSE_MS_MAX)
    const connected = network.connected().filter((id) => live.includes(id))
    const peers = connected.length > 0 ? connected : live
    const peer = peers[rng.below(peers.length)]!
    try {
      for (const node of await this.#fetchFrom(peer)) remembered.learn(node)
      await remembered.tick()
    } catch (error) {
      log.debug({ error, peer }, 'failed to fetch the absent nodes of a peer; will retry')
    }
  }

  /** Dials the next absent node, if that is due. Never rejects. */
  dial(): Promise<void | 'idle'> {
    return this.#rejoiner.dialMember(this.#parts.discovery.list())
  }

  /** A grid of several cells has none, because its census accounts for every enrolled node. */
  #findUnlisted(): readonly Pick<NodeInfo, 'id' | 'name'>[] {
    const { discovery, enrolled } = this.#parts
    if (discovery.hasSeveralCells?.()) return []
    const listed = new Set(discovery.list().map(({ id }) => id))
    return enrolled().filter(({ id }) => !listed.has(id))
  }

  async #fetchFrom(peer: PeerId): Promise<SignedNode[]> {
    const signal = AbortSignal.timeout(ASK_TIMEOUT_MS)
    const response = await this.#parts.network.peerFetch(peer)('http://peer/gateway/nodes?only=absent', { signal })
    const { nodes } = gatewayViewSchema.parse(await boundedJson(response, REPLY_BYTES_MAX))
    return nodes.flatMap(({ signed, ...node }) => (signed ? { ...node, signed } : []))
  }
}
