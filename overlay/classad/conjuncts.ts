import type { Expression } from './syntax.ts'

/** One of the conditions that must all hold. */
export interface Conjunct {
  /** The condition as written. */
  readonly written: Expression
  /** The condition with `&& true` appended if needed, since a non-zero number is true only as an operand of `&&`. */
  readonly condition: Expression
}

/** Splits an expression at its top-level `&&` operators, in source order. */
export function conjunctsOf(expression: Expression): Conjunct[] {
  const parts: Expression[] = []
  const open = [expression]
  for (let next = open.pop(); next !== undefined; next = open.pop()) {
    if (next.kind === 'binary' && next.operator === '&&') open.push(next.right, next.left)
    else parts.push(next)
  }
  if (parts.length === 1) return [{ written: parts[0]!, condition: parts[0]! }]
  return parts.map((written) => ({
    written,
    condition: { kind: 'binary', operator: '&&', left: written, right: { kind: 'literal', value: true } },
  }))
}
