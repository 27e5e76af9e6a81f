import type { Descriptor } from '../descriptor/index.ts'
import type { CallEnv, PeerId } from '../env/index.ts'
import type { LiveReply, LiveRequest } from '../live/index.ts'
import { BoundedMap } from '../util/index.ts'
import type { NodeInfo, NodeState } from './nodes.ts'

export interface RemoteNodesDependencies {
  readonly env: CallEnv<LiveRequest, LiveReply>
  /** Returns whether a node is outside the home cell. */
  readonly isRemote: (peer: PeerId) => boolean
  /** Returns a node's descriptor from the local tables. */
  readonly descriptorOf: (peer: PeerId) => Descriptor | undefined
  readonly onChange: (node: NodeInfo) => void
}

interface Followed {
  /** Undefined until the node has answered or its descriptor is known. */
  info: NodeInfo | undefined
  wantedMs: number
  checkedMs: number
  /** When the attributes are next fetched. */
  refreshMs: number
}

/** The pause between rounds of checks, and the number of nodes per round. Together they cap the traffic. */
const ROUND_MS = 5_000
const ROUND_COUNT_MAX = 32
const ANSWER_MS = 5_000
/** How long attributes are reused. Labels change, and an upgrade can restart a node between two checks. */
const REFRESH_MS = 60_000
/** How long a node is followed after it was last looked up. */
const FOLLOW_MS = 900_000
/** The limit on followed nodes, and on remembered descriptors. The least recently used is dropped. */
const COUNT_MAX = 4_096

/**
 * Tracks whether nodes outside the home cell are up. Membership does not watch them, but they may run this node's jobs
 * or store its files. Only nodes that were looked up recently are checked, so an idle node sends nothing.
 */
export class RemoteNodes {
  readonly #dependencies: RemoteNodesDependencies
  readonly #followed = new BoundedMap<PeerId, Followed>(COUNT_MAX)
  readonly #seen = new BoundedMap<PeerId, Descriptor>(COUNT_MAX)
  #isChecking = false

  constructor(dependencies: RemoteNodesDependencies) {
    this.#dependencies = dependencies
  }

  /** Remembers a node that is alive now, such as a search result, in case it is looked up. */
  noteAlive(descriptor: Descriptor): void {
    if (!this.#dependencies.isRemote(descriptor.peer)) return
    this.#seen.renew(descriptor.peer, descriptor)
    const followed = this.#followed.get(descriptor.peer)
    if (followed) this.#update(followed, 'alive', describe(descriptor))
  }

  /** Keeps the descriptor of a node that may be down, in case it is looked up. */
  remember(descriptor: Descriptor): void {
    const { peer, sequence } = descriptor
    if (this.#dependencies.isRemote(peer) && sequence >= (this.#seen.get(peer)?.sequence ?? 0))
      this.#seen.renew(peer, descriptor)
  }

  /** Returns a descriptor from an earlier search or sweep. */
  descriptorOf(peer: PeerId): Descriptor | undefined {
    return this.#seen.get(peer)
  }

  /** Returns what is known about a remote node, and keeps that current from now on. */
  get(peer: PeerId): NodeInfo | undefined {
    const { env, isRemote } = this.#dependencies
    if (!isRemote(peer)) return undefined
    const followed = this.#followed.get(peer) ?? {
      info: this.#assume(peer),
      wantedMs: 0,
      checkedMs: -1,
      refreshMs: env.nowMs + REFRESH_MS,
    }
    followed.wantedMs = env.nowMs
    this.#followed.renew(peer, followed)
    // Sleeping rejects when the node stops.
    if (!this.#isChecking) this.#checkWhileWanted().catch(() => {})
    return followed.info
  }

  /** Assumes that a node with a known descriptor is alive, until the first check. */
  #assume(peer: PeerId): NodeInfo | undefined {
    const { env, descriptorOf } = this.#dependencies
    const [held, seen] = [descriptorOf(peer), this.#seen.get(peer)]
    const descriptor = held && held.sequence >= (seen?.sequence ?? 0) ? held : seen
    return descriptor && { ...describe(descriptor), state: 'alive', sinceMs: env.nowMs }
  }

  async #checkWhileWanted(): Promise<void> {
    const { env, isRemote } = this.#dependencies
    this.#isChecking = true
    // Let the caller look up the rest of its nodes first.
    await env.sleep(0)
    while (this.#followed.size > 0) {
      const due = [...this.#followed].sort(([, one], [, other]) => one.checkedMs - other.checkedMs)
      await Promise.all(due.slice(0, ROUND_COUNT_MAX).map(([peer, followed]) => this.#check(peer, followed)))
      await env.sleep(ROUND_MS)
      for (const [peer, { wantedMs }] of this.#followed)
        if (env.nowMs - wantedMs > FOLLOW_MS || !isRemote(peer)) this.#followed.delete(peer)
    }
    this.#isChecking = false
  }

  /** Asks a node directly. It is suspect after one failure and dead after two in a row. */
  async #check(peer: PeerId, followed: Followed): Promise<void> {
    const { env } = this.#dependencies
    followed.checkedMs = env.nowMs
    // Only a match carries attributes.
    const where = String(followed.info?.state !== 'alive' || env.nowMs >= followed.refreshMs)
    const limits = { timeoutMs: ANSWER_MS, excludesHandshake: true }
    const reply = await env.call(peer, { where }, limits).catch(() => undefined)
    const { info } = followed
    if (reply?.type === 'match') {
      const { attributes } = reply
      followed.refreshMs = env.nowMs + REFRESH_MS
      const known = this.#assume(peer) ??
        info ?? {
          id: peer,
          name: String(attributes['Name'] ?? peer),
          addresses: [],
          sequence: 0,
        }
      this.#update(followed, 'alive', { ...known, attributes })
    } else if (!reply && info) this.#update(followed, info.state === 'alive' ? 'suspect' : 'dead', info)
  }

  #update(followed: Followed, state: NodeState, description: Description): void {
    const { env, onChange } = this.#dependencies
    const before = followed.info
    followed.info = { ...description, state, sinceMs: before?.state === state ? before.sinceMs : env.nowMs }
    if (before?.state !== state) onChange(followed.info)
  }
}

type Description = Omit<NodeInfo, 'state' | 'sinceMs'>

function describe({ peer, name, attributes, addresses, sequence }: Descriptor): Description {
  return { id: peer, name, attributes, addresses, sequence }
}
