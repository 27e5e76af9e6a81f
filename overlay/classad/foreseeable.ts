import { childrenOf, type Expression } from './syntax.ts'

/** Functions whose result does not depend only on the attributes that the expression names. */
const UNFORESEEABLE: ReadonlySet<string> = new Set(['eval', 'random', 'time', 'currenttime', 'abstime', 'daytime'])

/** Returns whether an expression's value depends only on the attributes that it names. */
export function isForeseeable(expression: Expression): boolean {
  if (expression.kind === 'call' && UNFORESEEABLE.has(expression.name.toLowerCase())) return false
  return childrenOf(expression).every(isForeseeable)
}
