import { attributeOf, knownAttribute, resolvedName, scopeOf, type Attributes } from '../attributes/index.ts'
import { childrenOf, conjunctsOf, evaluate, isDeterministic, isTrue } from '../classad/index.ts'
import { referencedNames, SCOPE_NAMES, type Expression } from '../classad/index.ts'
import type { Descriptor } from '../descriptor/index.ts'
import type { Runtime } from '../env/index.ts'
import type { Box } from './boxes.ts'
import { boxesOf } from './conditions.ts'

/** One of the conditions that must all hold. */
interface Condition {
  readonly expression: Expression
  /** The referenced names in lower case, with aliases resolved. A dotted name contributes its first part. */
  readonly names: readonly string[]
}

/**
 * A query plan: where matching nodes can be, and which descriptors rule a node out.
 *
 * The query is split at `&&`. A condition on static attributes has the same value on the descriptor as on the node, so
 * a node that fails it need not be asked. Conditions on dynamic attributes are left to the node. They would be
 * undefined on the descriptor, which `=?=` and `isUndefined` could turn into a wrong answer.
 *
 * An attribute is dynamic if `KNOWN_ATTRIBUTES` says so or the node lists it in `Dynamic`.
 */
export class Plan {
  /** The attribute ranges that the query allows. Every matching node lies in one of these boxes. */
  readonly boxes: readonly Box[]
  readonly #conditions: readonly Condition[]

  constructor(where: Expression) {
    this.boxes = boxesOf(where)
    this.#conditions = conjunctsOf(where)
      .map(({ condition }) => ({ expression: condition, ...read(condition) }))
      .filter(({ isDeterministic }) => isDeterministic)
  }

  /** The canonical names of the static attributes that the query constrains. Groupings are learned from them. */
  get askedNames(): readonly string[] {
    const names = this.boxes.flatMap((box) => [...box.keys()])
    return [...new Set(names.map((name) => resolvedName(name).toLowerCase()))].sort()
  }

  /** Whether the node may match, by its descriptor. */
  admits({ attributes }: Descriptor, runtime: Runtime): boolean {
    const announced = attributeOf(attributes, 'Dynamic')
    const live = Array.isArray(announced) ? announced.map((name) => name.toLowerCase()) : []
    return this.#conditions.every(
      ({ expression, names }) =>
        (live.length > 0 && names.some((name) => isAmong(name, live))) || isTrueOf(expression, attributes, runtime),
    )
  }
}

export function planQuery(where: Expression): Plan {
  return new Plan(where)
}

function isTrueOf(expression: Expression, attributes: Attributes, { wallMs, rng }: Runtime): boolean {
  const scope = scopeOf(attributes)
  return isTrue(evaluate(expression, { my: scope, target: scope }, { wallMs, rng }))
}

/** Returns whether a name, or any label under it, is dynamic. */
function isAmong(name: string, live: readonly string[]): boolean {
  return live.some((other) => other === name || other.startsWith(`${name}.`))
}

function read(expression: Expression): { names: string[]; isDeterministic: boolean } {
  const names = [...referencedNames(expression)].map((name) => resolvedName(name).toLowerCase())
  const isStatic = !hasScopeWord(expression) && names.every((name) => knownAttribute(name)?.dynamic !== true)
  return { names, isDeterministic: isStatic && isDeterministic(expression) }
}

/** Returns whether a word such as `Other` stands alone. It may name a dynamic attribute, which `referencedNames` omits. */
function hasScopeWord(expression: Expression): boolean {
  if (expression.kind !== 'attribute') return childrenOf(expression).some(hasScopeWord)
  return expression.scope === 'near' && SCOPE_NAMES.has(expression.name.toLowerCase())
}
