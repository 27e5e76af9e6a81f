/**
 * A standing query reports nodes as they start and stop matching. Periodic sweeps list the candidates, whose
 * descriptors allow a match; a sweep asks one member of each overlapping cell. Each candidate then gets a long poll,
 * which it answers when its result changes. Candidates that cannot be given one are polled. Sweeps and polls slow down
 * as they grow, so a larger grid makes reports later instead of making more traffic. Only the watching node has state
 * that matters, so the others may restart freely.
 */
import type { Attributes } from '../attributes/index.ts'
import { conditionsIn, isStaticOn, type Condition } from '../conditions/index.ts'
import type { Descriptor } from '../descriptor/index.ts'
import { Abort, Semaphore, type AbortSignalLike, type CallEnv, type CallOptions, type PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import type { Plan } from '../layout/index.ts'
import { LONG_POLL_MS, mergeAttributes, type LiveReply, type LiveRequest } from '../live/index.ts'
import type { NodeInfo, Nodes } from './nodes.ts'
import type { CandidateSource } from './source.ts'

export type MatchEvent =
  | { readonly type: 'match'; readonly id: PeerId; readonly name: string; readonly attributes: Attributes }
  | { readonly type: 'unmatch'; readonly id: PeerId; readonly name: string; readonly reason: 'changed' | 'down' }
  /** The nodes that matched at the start have been reported. Any that were missed follow later. */
  | { readonly type: 'synced'; readonly matchCount: number; readonly isComplete: boolean }

export interface WatchOptions {
  readonly signal: AbortSignalLike
  readonly onEvent: (event: MatchEvent) => void
  /** Repeats a node's `match` if its addresses or static attributes change. By default `match` and `unmatch` alternate. */
  readonly reportsUpdates?: boolean
  /** Called whenever a candidate does not answer. */
  readonly onSilent?: (peer: PeerId) => void
}

export interface StandingQueryDependencies {
  readonly callEnv: CallEnv<LiveRequest, LiveReply>
  readonly source: CandidateSource
  readonly budget: WatchBudget
  readonly ask: (candidate: Descriptor, request: LiveRequest, limits: CallOptions) => Promise<LiveReply>
  readonly watchHome: Nodes['watch']
  readonly descriptorOf: (peer: PeerId) => Descriptor | undefined
  readonly onSilent: (peer: PeerId) => void
}

const QUERY_COUNT_MAX = 32
const CANDIDATE_COUNT_MAX = 20_000
/** Each long poll keeps a connection open. */
const LONG_POLL_COUNT_MAX = 256
const PARALLEL_COUNT = 32
const ASK_MS = 3_000
/** The shortest time between two requests to one node. */
const REST_MS = 500
/** Sweeps average at most 2 requests and 20 descriptors per second, and polls 20 requests. */
const SWEEP_MS_PER_CONTACT = 500
const SWEEP_MS_PER_DESCRIPTOR = 50
const POLL_MS_PER_NODE = 50
const INTERVAL_MS_MIN = 5_000
const SWEEP_MS_MAX = 30_000
/** The polling interval if a node's descriptor decides the query. Sweeps notice its changes sooner. */
const STATIC_POLL_MS = 600_000

/** The resources that all of a node's standing queries share. */
export class WatchBudget {
  queryCount = 0
  candidateCount = 0
  longPollCount = 0
  readonly requests = new Semaphore(PARALLEL_COUNT)
}

interface Watched {
  descriptor: Descriptor
  state: LiveReply['type'] | 'down'
  /** Whether the node was a candidate at the last report. If not, it is forgotten once it does not match. */
  isListed: boolean
  /** Aborting it has the node asked again now. */
  wait: Abort
  /** The addresses and static attributes at the last `match`, as JSON. Empty unless updates are reported. */
  reported?: string
}

export class StandingQuery {
  readonly #parts: StandingQueryDependencies
  readonly #where: string
  readonly #plan: Plan
  readonly #conditions: readonly Condition[]
  readonly #options: WatchOptions
  readonly #watched = new Map<PeerId, Watched>()
  readonly #end = new Abort()

  constructor(parts: StandingQueryDependencies, where: string, plan: Plan, options: WatchOptions) {
    this.#parts = parts
    this.#where = where
    this.#plan = plan
    this.#conditions = conditionsIn(where)
    this.#options = options
  }

  /** Runs until the signal aborts or the node stops. Throws `BUSY` if there are too many standing queries. */
  async run(): Promise<void> {
    const { budget, watchHome } = this.#parts
    const { signal } = this.#options
    if (signal.aborted) return
    if (budget.queryCount >= QUERY_COUNT_MAX)
      throw new RoostError('BUSY', `this node already runs ${QUERY_COUNT_MAX} standing queries`, {
        hint: 'stop one, or watch from another node',
      })
    const stop = (): void => this.#end.abort()
    signal.addEventListener('abort', stop)
    budget.queryCount++
    const unwatch = watchHome((node) => this.#onHomeChange(node))
    try {
      for (let isFirst = true; !this.#end.aborted; isFirst = false) {
        const { costMs, isComplete } = await this.#sweep()
        const matchCount = [...this.#watched.values()].filter(({ state }) => state === 'match').length
        if (isFirst) this.#emit({ type: 'synced', matchCount, isComplete })
        await this.#sleep(Math.max(INTERVAL_MS_MIN, costMs * budget.queryCount), this.#end)
      }
    } finally {
      stop()
      unwatch()
      signal.removeEventListener('abort', stop)
      budget.queryCount--
      for (const { wait } of this.#watched.values()) wait.abort()
    }
  }

  async #sweep(): Promise<{ costMs: number; isComplete: boolean }> {
    const { source, callEnv } = this.#parts
    const found = new Map<PeerId, Promise<void>>()
    const stream = source.seek(this.#plan, {
      where: this.#where,
      wantedCount: CANDIDATE_COUNT_MAX,
      isRepeated: true,
      deadlineMs: callEnv.nowMs + SWEEP_MS_MAX,
      signal: this.#end,
      except: new Set(),
      onFound: (descriptors) => descriptors.forEach((one) => found.set(one.peer, this.#list(one))),
      onRuledOut: () => {},
    })
    await stream.more(CANDIDATE_COUNT_MAX)
    for (const peer of this.#watched.keys()) if (!found.has(peer)) this.#unlist(peer)
    await Promise.all(found.values())
    const { contactCount, failedCount } = stream.stats
    // Silence shows that this node is cut off before gossip does.
    const silentCount = [...found.keys()].filter((peer) => this.#watched.get(peer)?.state === 'down').length
    const othersCount = found.size - (found.has(callEnv.self) ? 1 : 0)
    const isMostlySilent = silentCount > 0 && 2 * silentCount >= othersCount
    return {
      costMs:
        contactCount === 0 ? 0 : Math.max(contactCount * SWEEP_MS_PER_CONTACT, found.size * SWEEP_MS_PER_DESCRIPTOR),
      isComplete: stream.isExhausted && failedCount === 0 && !isMostlySilent && found.size <= CANDIDATE_COUNT_MAX,
    }
  }

  #onHomeChange({ id, state }: NodeInfo): void {
    const descriptor = this.#parts.descriptorOf(id)
    if (state === 'alive' && descriptor && this.#plan.admits(descriptor, this.#parts.callEnv))
      void this.#list(descriptor)
    else this.#unlist(id)
  }

  /** Records a candidate. For a new one, resolves once it has been asked. */
  async #list(descriptor: Descriptor): Promise<void> {
    const known = this.#watched.get(descriptor.peer)
    if (known) {
      known.isListed = true
      if (descriptor.sequence <= known.descriptor.sequence) return
      known.descriptor = descriptor
      return known.wait.abort()
    }
    if (this.#watched.size >= CANDIDATE_COUNT_MAX || this.#end.aborted) return
    const node: Watched = { descriptor, state: 'down', isListed: true, wait: new Abort() }
    this.#watched.set(descriptor.peer, node)
    this.#parts.budget.candidateCount++
    await this.#poll(node)
    void this.#follow(node)
  }

  /** A sweep can miss a live node, so its absence is only a reason to ask it. */
  #unlist(peer: PeerId): void {
    const node = this.#watched.get(peer)
    if (!node?.isListed) return
    node.isListed = false
    node.wait.abort()
  }

  async #follow(node: Watched): Promise<void> {
    while (!this.#end.aborted && (node.isListed || node.state === 'match')) {
      await this.#sleep(REST_MS)
      if (await this.#waitForChange(node)) continue
      node.wait = new Abort()
      await this.#poll(node)
    }
    this.#watched.delete(node.descriptor.peer)
    this.#parts.budget.candidateCount--
  }

  /** Returns true after a long poll has brought the node's state up to date, and false when it is time to poll it. */
  async #waitForChange(node: Watched): Promise<boolean> {
    const { budget, callEnv, ask } = this.#parts
    const { state, descriptor, wait } = node
    if (wait.aborted) return false
    if (descriptor.peer === callEnv.self) return this.#sleep(REST_MS, wait).then(() => false)
    if (state !== 'down' && budget.longPollCount < LONG_POLL_COUNT_MAX) {
      const startMs = callEnv.nowMs
      budget.longPollCount++
      const limits = { timeoutMs: LONG_POLL_MS + 2 * ASK_MS, signal: wait }
      const reply = await ask(descriptor, { where: this.#where, waitWhile: state }, limits).catch(() => undefined)
      budget.longPollCount--
      if (reply === undefined) return false
      this.#record(node, reply)
      // An early reply without a change comes from a node that is too busy to wait.
      if (reply.type === state && callEnv.nowMs - startMs < LONG_POLL_MS / 2)
        await this.#sleep(this.#pollMs(node), wait)
      return true
    }
    await this.#sleep(this.#pollMs(node), wait)
    return false
  }

  #pollMs({ state, isListed, descriptor }: Watched): number {
    const { budget, callEnv } = this.#parts
    const isStatic =
      state === 'match' && isListed && this.#conditions.every((one) => isStaticOn(one, descriptor.attributes))
    const sharedMs = (budget.candidateCount - budget.longPollCount) * POLL_MS_PER_NODE
    // Jitter spreads out the nodes that one sweep found together.
    return Math.max(isStatic ? STATIC_POLL_MS : INTERVAL_MS_MIN, sharedMs) * (0.5 + callEnv.rng.real())
  }

  async #poll(node: Watched): Promise<void> {
    const { budget, ask, onSilent } = this.#parts
    const attempt = (): Promise<LiveReply | undefined> =>
      budget.requests.run(async () =>
        this.#end.aborted
          ? undefined
          : ask(
              node.descriptor,
              { where: this.#where },
              { timeoutMs: ASK_MS, excludesHandshake: true, signal: this.#end },
            ).catch(() => undefined),
      )
    let reply = await attempt()
    // One lost request must not report a machine as down.
    if (reply === undefined && node.state === 'match') reply = await this.#sleep(REST_MS).then(attempt)
    if (reply === undefined && !this.#end.aborted) {
      onSilent(node.descriptor.peer)
      this.#options.onSilent?.(node.descriptor.peer)
    }
    this.#record(node, reply)
  }

  #record(node: Watched, reply: LiveReply | undefined): void {
    const { peer: id, name, addresses } = node.descriptor
    const wasMatch = node.state === 'match'
    node.state = reply?.type ?? 'down'
    if (reply?.type === 'match') {
      const details = this.#options.reportsUpdates ? JSON.stringify([addresses, reply.attributes]) : ''
      const isNews = !wasMatch || details !== node.reported
      node.reported = details
      if (isNews) this.#emit({ type: 'match', id, name, attributes: mergeAttributes(reply.attributes, reply.dynamic) })
    } else if (wasMatch) this.#emit({ type: 'unmatch', id, name, reason: reply ? 'changed' : 'down' })
  }

  #emit(event: MatchEvent): void {
    if (!this.#end.aborted) this.#options.onEvent(event)
  }

  /** Sleeps until the delay is over or `signal` aborts. Ends the query if the node stops. */
  async #sleep(delayMs: number, signal: Abort = this.#end): Promise<void> {
    if (signal.aborted) return
    const { promise, resolve } = Promise.withResolvers<void>()
    signal.addEventListener('abort', resolve)
    await this.#parts.callEnv.sleep(delayMs, promise).catch(() => this.#end.abort())
    signal.removeEventListener('abort', resolve)
  }
}
