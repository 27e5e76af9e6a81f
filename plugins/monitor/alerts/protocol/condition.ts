import {
  attributeOf,
  evaluate,
  parseExpression,
  referencedNames,
  scopeOf,
  writtenNames,
  type Attributes,
  type Expression,
  type Runtime,
  type Value,
} from '../../../../overlay/index.ts'
import type { RuleDefinition } from './changes.ts'
import { TEXT_CHARS_MAX, VALUES_COUNT_MAX } from './entries.ts'

/** The step budget of a condition. It is lower than a query's, because every node evaluates every rule repeatedly. */
export const CONDITION_STEPS_MAX = 10_000

/** `between` means that neither condition holds, and `unknown` that the first has no value. */
export type Verdict = 'holds' | 'clear' | 'between' | 'unknown'

/** A rule's two expressions. One that cannot be parsed is always undefined. */
export class Condition {
  /** Whether the rule reads `State`, and so also applies to machines that are down. */
  readonly readsState: boolean
  readonly #when: Expression
  readonly #clear: Expression | undefined

  constructor({ when, clear }: Pick<RuleDefinition, 'when' | 'clear'>) {
    this.#when = parseOrUndefined(when)
    this.#clear = clear === undefined ? undefined : parseOrUndefined(clear)
    this.readsState = referencedNames(this.#when).has('state')
  }

  check(attributes: Attributes, runtime: Runtime): Verdict {
    const holds = valueOf(this.#when, attributes, runtime)
    if (holds === true) return 'holds'
    const isClear = this.#clear ? valueOf(this.#clear, attributes, runtime) === true : holds === false
    if (isClear) return 'clear'
    return holds === false ? 'between' : 'unknown'
  }

  /** Returns the attributes that the rule reads, as text. */
  valuesIn(attributes: Attributes): Record<string, string> {
    const names = new Set([this.#when, this.#clear ?? this.#when].flatMap(writtenNames))
    const values = [...names].flatMap((name) => {
      const value = attributeOf(attributes, name)
      return value === undefined ? [] : [[name, String(value).slice(0, TEXT_CHARS_MAX).toWellFormed()] as const]
    })
    return Object.fromEntries(values.slice(0, VALUES_COUNT_MAX))
  }
}

export function valueOf(
  expression: Expression,
  attributes: Attributes,
  { wallMs, rng }: Runtime,
  spent: (steps: number) => void = () => {},
): Value {
  const scope = scopeOf(attributes)
  return evaluate(expression, { my: scope, target: scope }, { wallMs, rng, stepsMax: CONDITION_STEPS_MAX, spent })
}

function parseOrUndefined(text: string): Expression {
  try {
    return parseExpression(text)
  } catch {
    return parseExpression('undefined')
  }
}
