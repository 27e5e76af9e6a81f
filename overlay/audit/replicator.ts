import { Mutex, type PeerId } from '../env/index.ts'
import { asRoostError } from '../error/index.ts'
import { toBase64url } from '../vo/index.ts'
import { partsOfChain } from './batch.ts'
import type { ChainStore } from './chain-store.ts'
import { PAGE_CHARS, type AuditEnv } from './messages.ts'
import type { AuditPorts } from './ports.ts'
import { reclaimFrom } from './reclaim.ts'

/** How many nodes keep a chain, including its own while that is up. */
const COPIES_COUNT = 3
/** How many nodes are tried if the preferred ones fail. */
const CANDIDATES_COUNT_MAX = 16
const COPY_MS_MAX = 10_000
/** How long after a restore a node fetches its lost batches. Later, missing ones count as deleted again. */
const RECLAIM_MS = 7 * 86_400_000

/**
 * Pushes chains to their replicas, which are chosen by rendezvous hashing (Thaler and Ravishankar, 1998) among different
 * owners if possible. A node pushes its own chains, and those of nodes that are down, so that copies are replaced even
 * after their origin is gone. Batches are signed, so it does not matter who delivers them.
 */
export class Replicator {
  readonly #env: AuditEnv
  readonly #ports: AuditPorts
  readonly #store: ChainStore
  readonly #mutex = new Mutex()
  /** The push that has not begun yet. Callers share it, so that none pile up behind a slow peer. */
  #queued: Promise<boolean> | undefined
  /** For each peer and chain, the index of the first batch that the peer lacks. */
  readonly #acknowledged = new Map<PeerId, Map<string, number>>()
  readonly #candidates = new Map<PeerId, readonly PeerId[]>()
  /** The peers from which this restored node has fetched its lost batches. */
  readonly #reclaimed = new Set<PeerId>()

  constructor(env: AuditEnv, ports: AuditPorts, store: ChainStore) {
    this.#env = env
    this.#ports = ports
    this.#store = store
  }

  /** Forgets what is known about a node that has joined, restarted or failed. */
  nodeChanged(node: PeerId): void {
    this.#acknowledged.delete(node)
    this.#candidates.clear()
  }

  /** Sends what the replicas lack. Returns false if it should be repeated. */
  push(): Promise<boolean> {
    return (this.#queued ??= this.#mutex.run(async () => {
      this.#queued = undefined
      let isDone = !this.#isReclaiming || (await this.#reclaim())
      const byOrigin = Map.groupBy(await this.#store.chains(), (chain) => partsOfChain(chain).node)
      if (byOrigin.size === 0) return isDone
      const up = this.#ports.nodes().flatMap(({ id, isUp }) => (isUp ? [id] : []))
      for (const [origin, chains] of byOrigin)
        if (origin === this.#env.self || !up.includes(origin))
          isDone = (await this.#spread(origin, chains, up)) && isDone
      return isDone
    }))
  }

  get #isReclaiming(): boolean {
    return this.#env.wallMs < (this.#ports.restoredAtMs ?? -Infinity) + RECLAIM_MS
  }

  /** Fetches lost batches from the likely replicas. Returns false if it should be repeated. */
  async #reclaim(): Promise<boolean> {
    const up = this.#ports.nodes().flatMap(({ id, isUp }) => (isUp ? [id] : []))
    let isDone = true
    for (const peer of this.#candidatesFor(this.#env.self, up).slice(0, CANDIDATES_COUNT_MAX))
      try {
        if (!this.#reclaimed.has(peer))
          await reclaimFrom(peer, this.#env, this.#store).then(() => this.#reclaimed.add(peer))
      } catch {
        isDone = false
      }
    return isDone
  }

  async #spread(origin: PeerId, chains: readonly string[], up: readonly PeerId[]): Promise<boolean> {
    const { self } = this.#env
    const candidates = this.#candidatesFor(origin, up).slice(0, CANDIDATES_COUNT_MAX)
    let isDone = true
    const placeCopy = async (): Promise<void> => {
      for (let peer = candidates.shift(); peer !== undefined && peer !== self; peer = candidates.shift())
        try {
          for (const chain of chains) await this.#copy(chain, peer)
          return
        } catch (thrown) {
          const { code } = asRoostError(thrown)
          isDone = false
          if (code === 'CANCELLED' || (code === 'CONFLICT' && origin !== self)) return
        }
    }
    await Promise.all(Array.from({ length: origin === self ? COPIES_COUNT - 1 : COPIES_COUNT }, placeCopy))
    return isDone
  }

  /** Ranks nodes so that each other sponsor gets one copy before any gets two, and the origin's sponsor comes last. */
  #candidatesFor(origin: PeerId, up: readonly PeerId[]): readonly PeerId[] {
    const known = this.#candidates.get(origin)
    if (known) return known
    const counts = new Map([[this.#ports.sponsorOf(origin), up.length]])
    const unfit = new Set(this.#ports.nodes().flatMap(({ id, mayStore = true }) => (mayStore ? [] : [id])))
    const ranked = up
      .filter((id) => id !== origin && !unfit.has(id))
      .map((id) => ({ id, score: toBase64url(this.#env.crypto.hash([origin, id])) }))
      .sort((one, other) => (one.score < other.score ? -1 : 1))
      .map(({ id }) => {
        const sponsor = this.#ports.sponsorOf(id)
        const round = counts.get(sponsor) ?? 0
        counts.set(sponsor, round + 1)
        return { id, round }
      })
      .sort((one, other) => one.round - other.round)
      .map(({ id }) => id)
    this.#candidates.set(origin, ranked)
    return ranked
  }

  async #copy(chain: string, peer: PeerId): Promise<void> {
    const acknowledged = this.#acknowledged.get(peer) ?? new Map<string, number>()
    this.#acknowledged.set(peer, acknowledged)
    let next = acknowledged.get(chain) ?? (await this.#probe(chain, peer))
    // A batch that is not durable yet could be signed again with other contents after a power cut.
    const end = await this.#store.nextOf(chain)
    while (next < end) {
      const lines: string[] = []
      let [chars, following] = [0, end]
      for await (const batch of this.#store.oldestFirst(chain, next)) {
        if (batch.index < end) lines.push(batch.line)
        chars += batch.line.length
        if (chars < PAGE_CHARS) continue
        following = Math.min(end, batch.index + 1)
        break
      }
      await this.#env.call(peer, { type: 'copy', chain, lines }, { timeoutMs: COPY_MS_MAX })
      next = following
    }
    acknowledged.set(chain, next)
  }

  /** Returns the index of the first batch that a peer lacks. */
  async #probe(chain: string, peer: PeerId): Promise<number> {
    const reply = await this.#env.call(peer, { type: 'copy', chain, lines: [] }, { timeoutMs: COPY_MS_MAX })
    if (reply.type !== 'copied') return 0
    const last = this.#store.signer.open(reply.last ?? '')
    // A node whose files were replaced by hand continues after its replica's last batch, or no new one would be accepted.
    if (!this.#isReclaiming && last?.chain === chain && partsOfChain(chain).node === this.#env.self)
      await this.#store.keep(chain, [last])
    return reply.next
  }
}
