import { attributeOf, namesRoundTrip, ROUND_TRIP_ATTRIBUTE } from '../attributes/index.ts'
import { Abort } from '../env/index.ts'
import type { Descriptor } from '../descriptor/index.ts'
import type { CallEnv, CallOptions, PeerId } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import {
  LIVE_EXPRESSION_CHARS_MAX,
  LIVE_PACE,
  matches,
  mergeAttributes,
  rankOf,
  type ExpressionCache,
  type Live,
  type LiveReply,
  type LiveRequest,
} from '../live/index.ts'
import { planQuery, type Plan } from '../layout/index.ts'
import type { RoundTrips } from '../neighbours/index.ts'
import { RateLimit } from '../sampling/index.ts'
import { LocalSource } from './local-source.ts'
import type { Candidate, FindOptions, FindResult, Nodes, Query } from './nodes.ts'
import type { ReplyTimes } from './reply-times.ts'
import { Search, SEARCH_DEFAULTS, type Match, type SearchOptions } from './search.ts'
import type { CandidateSource, Swept } from './source.ts'
import { StandingQuery, WatchBudget, type WatchOptions } from './standing-query.ts'

/** The maximum number of nodes per query, more than any simulated grid has. */
const WANTED_COUNT_MAX = 1_000_000
/** The limit on the descriptors of a sweep, which is incomplete beyond it. */
const SWEPT_COUNT_MAX = 100_000

export interface FinderDependencies {
  /** Evaluates the query on this node without using the network. */
  readonly live: Live
  readonly expressions: ExpressionCache
  readonly callEnv: CallEnv<LiveRequest, LiveReply>
  readonly source: CandidateSource
  readonly replyTimes?: ReplyTimes | undefined
  readonly roundTrips?: RoundTrips | undefined
  /** Returns the locally known descriptor of a node, which may be this one. */
  readonly descriptorOf: (peer: PeerId) => Descriptor | undefined
  /** Passes a peer's addresses to the driver before it is queried. */
  readonly onAddress: (peer: PeerId, addresses: readonly string[]) => void
  readonly onSilent: (peer: PeerId) => void
  readonly onMatch?: (descriptor: Descriptor) => void
  /** Called for each query, so that layouts can favour popular attributes. */
  readonly onAsked: (plan: Plan) => void
}

/**
 * Finds nodes in two pipelined steps. It collects candidates whose descriptors may match, then asks them, in random
 * order, to evaluate the query on their current attributes. Unresponsive nodes are not returned.
 */
export class Finder {
  readonly #dependencies: FinderDependencies
  readonly #options: SearchOptions
  /** Paces all searches together, because exceeding a peer's rate limit eventually leads to a ban. */
  readonly #pace = new RateLimit(LIVE_PACE)
  #watchBudget: WatchBudget | undefined

  constructor(dependencies: FinderDependencies, options: Partial<SearchOptions> = {}) {
    this.#dependencies = dependencies
    this.#options = { ...SEARCH_DEFAULTS, ...options }
  }

  async find(query: Query, options: FindOptions): Promise<FindResult> {
    const plan = this.#readQuery(query)
    const { callEnv, onSilent, onAsked } = this.#dependencies
    const { onCandidate = () => {}, among } = options
    if (among === undefined) onAsked(plan)
    const isRanked = query.rank !== undefined
    const request: LiveRequest = { where: query.where, ...(query.rank !== undefined && { rank: query.rank }) }
    const candidates: Candidate[] = []
    const search = new Search(
      {
        source: this.#sourceFor(options),
        ask: (candidate, limits) => {
          options.onAsk?.(candidate.peer)
          return this.#ask(candidate, request, limits)
        },
        sleep: (delayMs) => callEnv.sleep(delayMs),
        nowMs: () => callEnv.nowMs,
        expectedMs: (peer) => this.#dependencies.replyTimes?.expectedMs(peer),
        onMatch: (descriptor, reply) => {
          this.#dependencies.onMatch?.(descriptor)
          const candidate = candidateOf(descriptor, reply)
          candidates.push(candidate)
          if (!isRanked) onCandidate(candidate)
        },
        onSilent,
      },
      {
        where: query.where,
        plan,
        // Ranking needs every candidate's reply, so rank only a sample if there are very many.
        goal: isRanked ? { asked: Math.max(query.count, this.#options.rankedCountMax) } : { matches: query.count },
        timeoutMs: options.timeoutMs,
        skipsStragglers: options.skipsStragglers,
        except: options.except ?? new Set(),
      },
      this.#options,
    )
    const { rejections, explanation } = await search.run(options.signal)
    if (!isRanked) return { candidates, rejections, explanation }
    const best = candidates.sort((one, other) => other.rank - one.rank).slice(0, query.count)
    for (const candidate of best) onCandidate(candidate)
    return { candidates: best, rejections, explanation }
  }

  /** Collects the descriptors that may match a query, by default all. This is the first step of a search alone. */
  async sweep(timeoutMs: number, { where, count }: Query = { where: 'true', count: SWEPT_COUNT_MAX }): Promise<Swept> {
    const { source, callEnv, onAddress } = this.#dependencies
    const found = new Map<PeerId, Descriptor>()
    const end = new Abort()
    const stream = source.seek(this.#readQuery({ where, count }), {
      where,
      wantedCount: count,
      deadlineMs: callEnv.nowMs + timeoutMs,
      signal: end,
      except: new Set(),
      onFound(descriptors) {
        for (const one of descriptors)
          if (one.sequence > (found.get(one.peer)?.sequence ?? -1)) found.set(one.peer, one)
      },
      onRuledOut: () => {},
    })
    await callEnv.sleep(timeoutMs, stream.more(count))
    const { isExhausted, stats } = stream
    end.abort()
    for (const { peer, addresses } of found.values()) if (peer !== callEnv.self) onAddress(peer, addresses)
    return { descriptors: [...found.values()], isExhausted, stats }
  }

  /** Runs a standing query. `watchHome` subscribes to changes in the home cell. */
  async watch(where: string, options: WatchOptions, watchHome: Nodes['watch']): Promise<void> {
    const plan = this.#readQuery({ where, count: 1 })
    this.#dependencies.onAsked(plan)
    const budget = (this.#watchBudget ??= new WatchBudget())
    return new StandingQuery(
      { ...this.#dependencies, budget, watchHome, ask: this.#ask.bind(this) },
      where,
      plan,
      options,
    ).run()
  }

  /** Validates a query locally and plans it. */
  #readQuery({ where, rank, count }: Query): Plan {
    if (!Number.isInteger(count) || count < 1 || count > WANTED_COUNT_MAX)
      throw new RoostError('USAGE', `the number of nodes must be from 1 to ${WANTED_COUNT_MAX}`)
    for (const expression of [where, rank ?? ''])
      if (expression.length > LIVE_EXPRESSION_CHARS_MAX)
        throw new RoostError(
          'EXPRESSION_TOO_LARGE',
          `the query exceeds the limit of ${LIVE_EXPRESSION_CHARS_MAX} characters`,
        )
    const { expressions } = this.#dependencies
    if (rank !== undefined) expressions.parse(rank)
    return planQuery(expressions.parse(where))
  }

  #sourceFor({ among }: FindOptions): CandidateSource {
    const { source, descriptorOf, callEnv } = this.#dependencies
    if (among === undefined) return source
    const descriptors = [...among].map(descriptorOf).filter((descriptor) => descriptor !== undefined)
    return new LocalSource(descriptors, callEnv)
  }

  /** Queries a node. Only this node knows the round trip, so it evaluates the queries that name it. */
  #ask(node: Descriptor, request: LiveRequest, limits: CallOptions): Promise<LiveReply> {
    const { expressions, roundTrips } = this.#dependencies
    if (roundTrips === undefined) return this.#call(node, request, limits)
    if ([request.where, request.rank].some((text) => text && namesRoundTrip(expressions.parse(text))))
      return this.#evaluateHere(node, request, limits)
    return this.#call(node, request, limits).then((reply) => this.#withRoundTrip(node.peer, reply))
  }

  async #evaluateHere(node: Descriptor, { where, rank }: LiveRequest, limits: CallOptions): Promise<LiveReply> {
    const { callEnv, expressions, roundTrips } = this.#dependencies
    // The first request may include a handshake.
    if (!roundTrips?.isMeasured(node.peer)) await this.#call(node, { where: 'false' }, limits)
    const reply = this.#withRoundTrip(node.peer, await this.#call(node, { where: 'true' }, limits))
    if (reply.type === 'no-match') return reply
    const all = mergeAttributes(reply.attributes, reply.dynamic)
    if (!matches(expressions.parse(where), all, callEnv)) return { type: 'no-match' }
    return { ...reply, rank: rank === undefined ? 0 : rankOf(expressions.parse(rank), all, callEnv) }
  }

  /** Adds the round trip to a match, unless the node has a label or a sensor of that name. */
  #withRoundTrip(peer: PeerId, reply: LiveReply): LiveReply {
    const { callEnv, roundTrips } = this.#dependencies
    const leastMs = peer === callEnv.self ? 0 : roundTrips?.leastMs(peer)
    if (reply.type === 'no-match' || leastMs === undefined) return reply
    const isTaken = [reply.attributes, reply.dynamic].some(
      (own) => attributeOf(own, ROUND_TRIP_ATTRIBUTE) !== undefined,
    )
    return isTaken ? reply : { ...reply, dynamic: { ...reply.dynamic, [ROUND_TRIP_ATTRIBUTE]: leastMs } }
  }

  async #call({ peer, addresses }: Descriptor, request: LiveRequest, limits: CallOptions): Promise<LiveReply> {
    const { callEnv, live, onAddress } = this.#dependencies
    if (peer === callEnv.self) return live.answer(peer, request)
    while (!limits.signal?.aborted && !this.#pace.allows(peer, callEnv.nowMs)) await callEnv.sleep(LIVE_PACE.intervalMs)
    onAddress(peer, addresses)
    const { replyTimes } = this.#dependencies
    if (replyTimes === undefined || request.waitWhile) return callEnv.call(peer, request, limits)
    const stopTiming = replyTimes.start(peer)
    const reply = await callEnv.call(peer, request, limits)
    stopTiming()
    return reply
  }
}

function candidateOf({ peer, name }: Descriptor, { attributes, dynamic, rank }: Match): Candidate {
  return { id: peer, name, attributes: mergeAttributes(attributes, dynamic), rank }
}
