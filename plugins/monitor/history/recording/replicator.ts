import type { NodeInfo } from '../../../../overlay/contract/index.ts'
import { mayStoreOn, type CallEnv, type Nodes, type PeerId } from '../../../../overlay/index.ts'
import { floorTo, HOUR_MS, MINUTE_MS, type Receipt, type Summary } from '../model/index.ts'

const HOLDERS_COUNT = 3
/** The number of samples between two requests. A higher value costs less, but loses more if the node dies. */
const SAMPLES_PER_REQUEST = 3
/**
 * After a failure, a node is skipped for 2 samples, and then for twice as many each time, up to this limit. A node that
 * is still starting is indistinguishable from one that keeps no history.
 */
const PAUSE_SAMPLES_MAX = 64
const TIMEOUT_MS = 10_000

interface Dependencies {
  readonly env: Pick<CallEnv<Summary, Receipt>, 'self' | 'wallMs' | 'call'>
  readonly nodes: Pick<Nodes, 'isNetworkBooted'> & {
    list(): readonly (Pick<NodeInfo, 'id' | 'state'> & Partial<Pick<NodeInfo, 'attributes'>>)[]
  }
  readonly summarise: (sinceMs: number, untilMs: number) => Summary
}

/**
 * Copies this node's last hour to the live nodes that follow it in the order of ids. They take turns, and each gets
 * what it lacks. The newest copy is therefore one turn old at most, for the cost of a single copy.
 */
export class Replicator {
  readonly #dependencies: Dependencies
  /** The time up to which each holder has a copy, in the order of their turns. */
  readonly #copiedMs = new Map<PeerId, number>()
  /** The nodes that have failed, each with its pause and the number of the sample at which that ends. */
  readonly #failed = new Map<PeerId, { readonly pause: number; readonly retryAt: number }>()
  #samplesCount = 0
  #dueAt = 0
  #isSending = false

  constructor(dependencies: Dependencies) {
    this.#dependencies = dependencies
  }

  /** The nodes that have acknowledged a copy. */
  get confirmed(): PeerId[] {
    return [...this.#copiedMs.keys()]
  }

  /** Counts a sample, and updates one copy if that is due. Never rejects. */
  async afterSample(): Promise<void> {
    if (++this.#samplesCount < this.#dueAt || this.#isSending) return
    const holders = this.#holders()
    for (const id of this.#copiedMs.keys()) if (!holders.includes(id)) this.#copiedMs.delete(id)
    const newcomer = holders.find((id) => !this.#copiedMs.has(id))
    const holder = newcomer ?? this.#copiedMs.keys().next().value
    if (holder === undefined) return
    this.#isSending = true
    try {
      await this.#send(holder)
      this.#failed.delete(holder)
      if (!newcomer) this.#dueAt = this.#samplesCount + SAMPLES_PER_REQUEST
    } catch {
      this.#copiedMs.delete(holder)
      const pause = Math.min(PAUSE_SAMPLES_MAX, 2 * (this.#failed.get(holder)?.pause ?? 1))
      this.#failed.set(holder, { pause, retryAt: this.#samplesCount + pause })
    } finally {
      this.#isSending = false
    }
  }

  #holders(): PeerId[] {
    const { nodes, env } = this.#dependencies
    const live = nodes.list().flatMap((node) => (node.state === 'alive' && mayStoreOn(nodes, node) ? node.id : []))
    for (const id of this.#failed.keys()) if (!live.includes(id)) this.#failed.delete(id)
    const ids = live.filter((id) => (this.#failed.get(id)?.retryAt ?? 0) <= this.#samplesCount).sort()
    return [...ids.filter((id) => id > env.self), ...ids.filter((id) => id < env.self)].slice(0, HOLDERS_COUNT)
  }

  /** Sends a holder what it lacks. If it fails or has lost the rest, it gets the whole hour next time. */
  async #send(holder: PeerId): Promise<void> {
    const { env, summarise } = this.#dependencies
    const { wallMs } = env
    const copiedMs = this.#copiedMs.get(holder) ?? -Infinity
    const isPartial = copiedMs > wallMs - HOUR_MS && copiedMs <= wallMs
    const sinceMs = floorTo(isPartial ? copiedMs : Math.max(0, wallMs - HOUR_MS), MINUTE_MS)
    const { hasEarlier } = await env.call(holder, summarise(sinceMs, wallMs), { timeoutMs: TIMEOUT_MS })
    this.#copiedMs.delete(holder)
    if (hasEarlier || !isPartial) this.#copiedMs.set(holder, wallMs)
  }
}
