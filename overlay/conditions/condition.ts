import {
  attributeOf,
  knownAttribute,
  resolvedName,
  scopeOf,
  type Attributes,
  type AttributeValue,
} from '../attributes/index.ts'
import {
  childrenOf,
  conjunctsOf,
  evaluate,
  isDeterministic,
  isTrue,
  parseExpression,
  referencedNames,
  SCOPE_NAMES,
  type BinaryOperator,
  type Conjunct,
  type Expression,
} from '../classad/index.ts'
import type { Runtime } from '../env/index.ts'
import { comparisonText, expressionText, type Comparison } from './text.ts'

/** One requirement for a node: a conjunct of `where`, or a feature or size that a job's units need. */
export interface Condition {
  readonly text: string
  /** The attributes that the condition reads, such as `gpu.driver`. Built-in ones use their canonical spelling. */
  readonly names: readonly string[]
  /** Whether the condition depends on a dynamic attribute or on the time. */
  readonly isLive: boolean
  /** Set if the condition comes from a job field, so that the user did not write its attribute names. */
  readonly isImplied?: true
  /** Set if the condition compares one attribute with a constant. */
  readonly comparison?: Comparison
  /** Returns the value to show for a node, if it is not simply that of the named attribute. */
  readonly found?: (attributes: Attributes) => AttributeValue | undefined
  holds(attributes: Attributes, runtime: Pick<Runtime, 'wallMs' | 'rng'>): boolean
}

/** The maximum number of conditions that are reported separately. The rest are merged into one. */
const CONDITION_COUNT_MAX = 64

/** Splits an expression into the conditions that must all hold, in source order. */
export function conditionsIn(where: string): Condition[] {
  const written = conjunctsOf(parseExpression(where))
    .map(expressionCondition)
    .filter(({ text }) => text !== 'true')
  const rest = written.slice(CONDITION_COUNT_MAX)
  return [...written.slice(0, CONDITION_COUNT_MAX), ...(rest.length === 0 ? [] : [combineConditions(rest)])]
}

/** Returns a node's value, if it has one, for each attribute that a condition reads. */
export function valuesFor(condition: Condition, attributes: Attributes): { name: string; value?: AttributeValue }[] {
  return condition.names.slice(0, NAMES_SHOWN_MAX).map((name) => {
    const value = foundIn(attributes, name, condition)
    return { name, ...(value !== undefined && { value }) }
  })
}

/** Returns a node's value for one of the attributes that a condition reads. */
export function foundIn(attributes: Attributes, name: string, { found }: Condition): AttributeValue | undefined {
  return found ? found(attributes) : attributeOf(attributes, name)
}

/** The maximum number of attribute values shown for one condition. */
export const NAMES_SHOWN_MAX = 8

export function combineConditions(conditions: readonly Condition[]): Condition {
  return {
    text: `${conditions.length} further conditions`,
    names: [...new Set(conditions.flatMap(({ names }) => names))],
    isLive: conditions.some(({ isLive }) => isLive),
    holds: (attributes, runtime) => conditions.every((condition) => condition.holds(attributes, runtime)),
  }
}

function expressionCondition({ written, condition }: Conjunct): Condition {
  const comparison = comparisonIn(written)
  const plainNames = [...referencedNames(written)]
  return {
    text: comparison === undefined ? expressionText(written) : comparisonText(comparison),
    names: namesIn(written),
    isLive: plainNames.some(isMeasured) || !isDeterministic(written),
    ...(comparison !== undefined && { comparison }),
    holds(attributes, { wallMs, rng }) {
      const scope = scopeOf(attributes)
      return isTrue(evaluate(condition, { my: scope, target: scope }, { wallMs, rng }))
    },
  }
}

function isMeasured(name: string): boolean {
  return knownAttribute(resolvedName(name))?.dynamic === true
}

/** Returns the distinct attribute names in an expression, in reading order. */
function namesIn(expression: Expression): string[] {
  const names = new Map<string, string>()
  const open = [expression]
  for (let next = open.shift(); next !== undefined; next = open.shift()) {
    const name = nameOf(next)
    if (name === undefined) open.unshift(...childrenOf(next))
    else if (!names.has(name.toLowerCase())) names.set(name.toLowerCase(), name)
  }
  return [...names.values()]
}

/** Returns the name for a reference such as `Cores`, `MY.Cores` or `gpu.driver`, and otherwise undefined. */
function nameOf(expression: Expression): string | undefined {
  const parts: string[] = []
  let at = expression
  while (at.kind === 'select') {
    parts.unshift(at.name)
    at = at.from
  }
  if (at.kind !== 'attribute' || at.scope === 'parent') return undefined
  if (at.scope === 'near' && SCOPE_NAMES.has(at.name.toLowerCase())) return undefined
  const name = [at.name, ...parts].join('.')
  return knownAttribute(name)?.name ?? name
}

const MIRRORED: Partial<Record<BinaryOperator, BinaryOperator>> = {
  '==': '==',
  '!=': '!=',
  '<': '>',
  '<=': '>=',
  '>': '<',
  '>=': '<=',
}

function comparisonIn(expression: Expression): Comparison | undefined {
  if (expression.kind !== 'binary' || MIRRORED[expression.operator] === undefined) return undefined
  const { operator, left, right } = expression
  const [leftName, rightName] = [nameOf(left), nameOf(right)]
  if (leftName !== undefined) return comparisonWith(leftName, operator, right)
  return rightName === undefined ? undefined : comparisonWith(rightName, MIRRORED[operator]!, left)
}

function comparisonWith(name: string, operator: BinaryOperator, other: Expression): Comparison | undefined {
  if (!isConstant(other)) return undefined
  const value = evaluate(other)
  const constant = typeof value === 'bigint' ? Number(value) : value
  const isPlain = typeof constant === 'number' || typeof constant === 'string' || typeof constant === 'boolean'
  return isPlain ? { name, operator, constant } : undefined
}

function isConstant(expression: Expression): boolean {
  const isMade = ['literal', 'unary', 'binary'].includes(expression.kind)
  return isMade && childrenOf(expression).every(isConstant)
}

/** Returns whether a node's static attributes decide a condition. */
export function isStaticOn(condition: Condition, attributes: Attributes): boolean {
  if (condition.isLive) return false
  const announced = attributeOf(attributes, 'Dynamic')
  const live = Array.isArray(announced) ? announced.map((name) => name.toLowerCase()) : []
  return !condition.names.some((name) => live.includes(name.toLowerCase()))
}
