import { childrenOf, type Expression } from './syntax.ts'

/** Functions whose result does not depend only on the attributes that the expression names. */
const NONDETERMINISTIC: ReadonlySet<string> = new Set(['eval', 'random', 'time', 'currenttime', 'abstime', 'daytime'])

/** Returns whether an expression's value depends only on the attributes that it names. */
export function isDeterministic(expression: Expression): boolean {
  if (expression.kind === 'call' && NONDETERMINISTIC.has(expression.name.toLowerCase())) return false
  return childrenOf(expression).every(isDeterministic)
}
