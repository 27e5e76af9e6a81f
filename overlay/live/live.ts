import { scopeOf, type Attributes } from '../attributes/index.ts'
import { evaluate, isTrue, type Expression, type Value } from '../classad/index.ts'
import type { PeerId, Service, Runtime } from '../env/index.ts'
import { RoostError } from '../error/index.ts'
import { RateLimit } from '../sampling/index.ts'
import type { ExpressionCache } from './expressions.ts'
import type { LiveReply, LiveRequest } from './messages.ts'

/** What a node is at this moment. No name stands in both. */
export interface LiveAttributes {
  readonly static: Attributes
  readonly dynamic: Attributes
}

export interface LiveDependencies {
  readonly runtime: Runtime
  readonly expressions: ExpressionCache
  /** Measures this node, now. */
  readonly measure: () => LiveAttributes
}

/** Questions of one peer: so many at once, then one each so many milliseconds; more is `BUSY`. An evaluation takes up to 10 ms. */
const QUESTION_BURST_COUNT = 200
const QUESTION_MS = 10

/** How often a node asks another at most. Half of the burst is left for questions that the network holds back and brings together. */
export const LIVE_PACE = { intervalMs: QUESTION_MS, burstCount: QUESTION_BURST_COUNT / 2 } as const

/**
 * The live part of the application directory: whoever looks for nodes asks the candidates themselves, so that an answer
 * is of now, and a node that does not answer is not one to send a job to. The node evaluates the question over what it is
 * and measures at this moment, and tells its attributes only where it matches.
 */
export class Live implements Service<LiveRequest, LiveReply> {
  readonly #runtime: Runtime
  readonly #measure: () => LiveAttributes
  readonly #expressions: ExpressionCache
  readonly #rateLimit = new RateLimit({ intervalMs: QUESTION_MS, burstCount: QUESTION_BURST_COUNT })
  /** What is worked out of a table of attributes stays with it: the same one is used until something changes. */
  #last: (LiveAttributes & { readonly all: Attributes }) | undefined

  constructor(dependencies: LiveDependencies) {
    this.#runtime = dependencies.runtime
    this.#expressions = dependencies.expressions
    this.#measure = dependencies.measure
  }

  answer(from: PeerId, request: LiveRequest): LiveReply {
    if (from !== this.#runtime.self && !this.#rateLimit.allows(from, this.#runtime.nowMs))
      throw new RoostError('BUSY', 'too many questions from one node')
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

/** All that a node is. Static attributes are the node's signed word, and stand before dynamic ones of the same name. */
export function mergeAttributes(attributes: Attributes, dynamic: Attributes): Attributes {
  return { ...dynamic, ...attributes }
}

/** Whether a node with these attributes is what `where` asks for. `Cores`, `MY.Cores` and `TARGET.Cores` are the same. */
export function matches(where: Expression, attributes: Attributes, runtime: Runtime): boolean {
  return isTrue(evaluateOver(where, attributes, runtime))
}

/** Its rank: 0 where that is not a finite number, as HTCondor has it. */
export function rankOf(rank: Expression, attributes: Attributes, runtime: Runtime): number {
  const value = evaluateOver(rank, attributes, runtime)
  const number = typeof value === 'bigint' || typeof value === 'boolean' ? Number(value) : value
  return typeof number === 'number' && Number.isFinite(number) ? number : 0
}

function evaluateOver(expression: Expression, attributes: Attributes, { wallMs, rng }: Runtime): Value {
  const scope = scopeOf(attributes)
  return evaluate(expression, { my: scope, target: scope }, { wallMs, rng })
}
