import { parseExpression } from '../classad/index.ts'
import { planQuery, type Plan } from '../layout/index.ts'

/** The size of the cache. The oldest entry is evicted first. */
const PLAN_COUNT_MAX = 64

/** Caches plans by query text, since many nodes receive the same query. */
export class PlanCache {
  readonly #plans = new Map<string, Plan>()

  /** Parses and plans a query. Throws `EXPRESSION_MALFORMED` or `EXPRESSION_TOO_LARGE`. */
  plan(where: string): Plan {
    let plan = this.#plans.get(where)
    if (plan === undefined) {
      plan = planQuery(parseExpression(where))
      if (this.#plans.size >= PLAN_COUNT_MAX) this.#plans.delete(this.#plans.keys().next().value!)
      this.#plans.set(where, plan)
    }
    return plan
  }
}
