import type { LiteralValue } from './value.ts'

/**
 * The syntax tree, as plain data. It has no bracket nodes; `formatExpression` adds brackets as needed. Evaluation
 * applies the same limits to hand-built and parsed trees.
 */
export type Expression =
  | LiteralNode
  | AttributeNode
  | SelectNode
  | SubscriptNode
  | UnaryNode
  | BinaryNode
  | ConditionalNode
  | CallNode
  | ListNode
  | AdNode

export interface LiteralNode {
  readonly kind: 'literal'
  readonly value: LiteralValue
}

/**
 * Where an attribute reference is resolved:
 * - `near` (a bare name): in the current ad, then the enclosing ads, then the target;
 * - `my` (`MY.x`, `self.x`): only in the current ad;
 * - `target` (`TARGET.x`, `other.x`): in the other ad of a match;
 * - `parent` (`parent.x`): in the enclosing ad;
 * - `root` (`.x`, `root.x`, `toplevel.x`): in the outermost ad.
 */
export type AttributeScope = 'near' | 'my' | 'target' | 'parent' | 'root'

export interface AttributeNode {
  readonly kind: 'attribute'
  readonly scope: AttributeScope
  /** The name as written. Lookup ignores case. */
  readonly name: string
}

/** `from.name`. If `from` is a list of ads, the attribute is selected from each. */
export interface SelectNode {
  readonly kind: 'select'
  readonly from: Expression
  readonly name: string
}

export interface SubscriptNode {
  readonly kind: 'subscript'
  readonly from: Expression
  readonly index: Expression
}

export type UnaryOperator = '-' | '+' | '!' | '~'

export interface UnaryNode {
  readonly kind: 'unary'
  readonly operator: UnaryOperator
  readonly operand: Expression
}

/** `is` and `isnt` are aliases of `=?=` and `=!=`. `?:` returns its right operand if the left is undefined. */
export type BinaryOperator =
  | '||'
  | '&&'
  | '|'
  | '^'
  | '&'
  | '=='
  | '!='
  | '=?='
  | '=!='
  | '<'
  | '<='
  | '>'
  | '>='
  | '<<'
  | '>>'
  | '>>>'
  | '+'
  | '-'
  | '*'
  | '/'
  | '%'
  | '?:'

export interface BinaryNode {
  readonly kind: 'binary'
  readonly operator: BinaryOperator
  readonly left: Expression
  readonly right: Expression
}

export interface ConditionalNode {
  readonly kind: 'conditional'
  readonly condition: Expression
  readonly then: Expression
  readonly otherwise: Expression
}

export interface CallNode {
  readonly kind: 'call'
  /** The name as written. Lookup ignores case. */
  readonly name: string
  readonly arguments: readonly Expression[]
}

export interface ListNode {
  readonly kind: 'list'
  readonly items: readonly Expression[]
}

export interface AdNode {
  readonly kind: 'ad'
  /** The attributes. Their names are unique, ignoring case. */
  readonly entries: readonly AdEntry[]
}

export interface AdEntry {
  readonly name: string
  readonly expression: Expression
}

/** Left-associative operators from lowest to highest precedence. Unary and postfix operators bind more tightly. */
export const BINARY_LEVELS: readonly (readonly BinaryOperator[])[] = [
  ['||'],
  ['&&'],
  ['|'],
  ['^'],
  ['&'],
  ['==', '!=', '=?=', '=!='],
  ['<', '<=', '>', '>='],
  ['<<', '>>', '>>>'],
  ['+', '-'],
  ['*', '/', '%'],
]

/** The precedence of each binary operator except `?:`, which is parsed as a postfix operator. */
export const LEVEL_OF: ReadonlyMap<BinaryOperator, number> = new Map(
  BINARY_LEVELS.flatMap((operators, level) => operators.map((operator) => [operator, level] as const)),
)

/** The names that denote a scope when followed by a dot. */
export const SCOPE_NAMES: ReadonlyMap<string, AttributeScope> = new Map<string, AttributeScope>([
  ['my', 'my'],
  ['self', 'my'],
  ['target', 'target'],
  ['other', 'target'],
  ['parent', 'parent'],
  ['root', 'root'],
  ['toplevel', 'root'],
])

/** Returns an expression's children, from left to right. */
export function childrenOf(expression: Expression): readonly Expression[] {
  switch (expression.kind) {
    case 'literal':
    case 'attribute':
      return []
    case 'select':
      return [expression.from]
    case 'subscript':
      return [expression.from, expression.index]
    case 'unary':
      return [expression.operand]
    case 'binary':
      return [expression.left, expression.right]
    case 'conditional':
      return [expression.condition, expression.then, expression.otherwise]
    case 'call':
      return expression.arguments
    case 'list':
      return expression.items
    case 'ad':
      return expression.entries.map((entry) => entry.expression)
  }
}
