import { scopeOf, type Attributes } from '../attributes/index.ts'
import { evaluate, isTrue, type Expression, type Value } from '../classad/index.ts'
import type { PeerId, Service, Runtime } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { RateLimit } from '../sampling/index.ts'
import type { ExpressionCache } from './expressions.ts'
import type { LiveReply, LiveRequest } from './messages.ts'

/** A node's current attributes. No name appears in both sets. */
export interface LiveAttributes {
  readonly static: Attributes
  readonly dynamic: Attributes
}

export interface LiveDependencies {
  readonly runtime: Runtime
  readonly expressions: ExpressionCache
  /** Returns this node's current attributes. */
  readonly measure: () => LiveAttributes
}

/** The per-peer rate limit; excess queries get `BUSY`. An evaluation takes up to 10 ms. */
const QUESTION_BURST_COUNT = 200
const QUESTION_MS = 10

/** The sender's rate limit. It uses only half the burst, because the network can bunch requests together. */
export const LIVE_PACE = { intervalMs: QUESTION_MS, burstCount: QUESTION_BURST_COUNT / 2 } as const

/**
 * Answers live queries. A search asks each candidate directly, so the result is current and excludes unresponsive
 * nodes. The candidate evaluates the query on its static and dynamic attributes, and returns them only if it matches.
 */
export class Live implements Service<LiveRequest, LiveReply> {
  readonly #runtime: Runtime
  readonly #measure: () => LiveAttributes
  readonly #expressions: ExpressionCache
  readonly #rateLimit = new RateLimit({ intervalMs: QUESTION_MS, burstCount: QUESTION_BURST_COUNT })
  /** The last merged table, reused until it changes because indexes and scopes are cached per object. */
  #last: (LiveAttributes & { readonly all: Attributes }) | undefined

  constructor(dependencies: LiveDependencies) {
    this.#runtime = dependencies.runtime
    this.#expressions = dependencies.expressions
    this.#measure = dependencies.measure
  }

  answer(from: PeerId, request: LiveRequest): LiveReply {
    if (from !== this.#runtime.self && !this.#rateLimit.allows(from, this.#runtime.nowMs))
      throw new RoostError('BUSY', 'too many queries from one node')
    const where = this.#expressions.parse(request.where)
    const rank = request.rank === undefined ? undefined : this.#expressions.parse(request.rank)
    const { static: attributes, dynamic } = this.#measure()
    const all = this.#merged(attributes, dynamic)
    if (!matches(where, all, this.#runtime)) return { type: 'no-match' }
    return { type: 'match', attributes, dynamic, rank: rank === undefined ? 0 : rankOf(rank, all, this.#runtime) }
  }

  #merged(attributes: Attributes, dynamic: Attributes): Attributes {
    if (this.#last?.static !== attributes || this.#last.dynamic !== dynamic) {
      const all = Object.keys(dynamic).length === 0 ? attributes : mergeAttributes(attributes, dynamic)
      this.#last = { static: attributes, dynamic, all }
    }
    return this.#last.all
  }
}

/** Merges a node's attributes. Static ones are signed, so they override dynamic ones with the same name. */
export function mergeAttributes(attributes: Attributes, dynamic: Attributes): Attributes {
  return { ...dynamic, ...attributes }
}

/** Returns whether attributes satisfy `where`. `Cores`, `MY.Cores` and `TARGET.Cores` are equivalent. */
export function matches(where: Expression, attributes: Attributes, runtime: Runtime): boolean {
  return isTrue(evaluateOver(where, attributes, runtime))
}

/** Evaluates a rank expression. As in HTCondor, anything but a finite number gives 0. */
export function rankOf(rank: Expression, attributes: Attributes, runtime: Runtime): number {
  const value = evaluateOver(rank, attributes, runtime)
  const number = typeof value === 'bigint' || typeof value === 'boolean' ? Number(value) : value
  return typeof number === 'number' && Number.isFinite(number) ? number : 0
}

function evaluateOver(expression: Expression, attributes: Attributes, { wallMs, rng }: Runtime): Value {
  const scope = scopeOf(attributes)
  return evaluate(expression, { my: scope, target: scope }, { wallMs, rng })
}
