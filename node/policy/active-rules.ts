import { asRoostError } from '../../overlay/index.ts'
import type { Question } from './entities.ts'
import { denialText, RuleSet, type PolicySource } from './rule-set.ts'
import { isCoreTerm } from './schema.ts'

/**
 * A policy in force. The engine loads on the first request that the policy may cover. A policy that cannot be evaluated,
 * such as one from a newer roost, denies everything.
 */
export class ActiveRules {
  readonly source: PolicySource
  readonly #level: 'grid' | 'node'
  #ruleSet: RuleSet | undefined
  #fault: string | undefined

  constructor(source: PolicySource, level: 'grid' | 'node') {
    this.source = source
    this.#level = level
  }

  /** The parsed policy. Throws `POLICY_INVALID`. */
  get ruleSet(): RuleSet {
    return (this.#ruleSet ??= new RuleSet(this.source, this.#level))
  }

  /** Returns false if no rule can cover an action, without loading the engine. See `PolicySource.names`. */
  mayCover(action: string): boolean {
    return this.source.text !== '' && (this.source.names !== undefined || !isCoreTerm(action))
  }

  /** Returns the rules and reasons that deny a request, or undefined if it is allowed. */
  denial(question: Question): string | undefined {
    return this.#ask(question, (ruleSet) => denialText(ruleSet.evaluate(question)))
  }

  classOf(question: Question): string {
    return this.#ask(question, (ruleSet) => ruleSet.classOf(question)) ?? ''
  }

  #ask({ request }: Question, ask: (ruleSet: RuleSet) => string | undefined): string | undefined {
    if (!this.mayCover(request.action)) return undefined
    try {
      return this.#fault ?? ask(this.ruleSet)
    } catch (thrown) {
      const fault = `this node cannot evaluate it: ${asRoostError(thrown).message}`
      // If the policy parsed, the request may be the cause. The next one gets a new engine.
      if (!this.#ruleSet) this.#fault = fault
      this.#ruleSet = undefined
      return fault
    }
  }
}
