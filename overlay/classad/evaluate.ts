import { Ad, type Scope } from './ad.ts'
import { COMPILER } from './compile.ts'
import { Run, type EvaluationContext, type Frame } from './frame.ts'
import type { Expression } from './syntax.ts'
import type { Value } from './value.ts'

export interface Scopes {
  /** The scope for bare names and `MY.`. */
  readonly my?: Scope
  /** The scope for `TARGET.`, `other.` and bare names missing from `my`. */
  readonly target?: Scope
}

const NO_CONTEXT: EvaluationContext = {}

/**
 * Evaluates an expression. Never throws: failures, circular references and exceeding `EVALUATION_STEPS_MAX` produce an
 * error value. To match a node against a `where`, pass its attributes as both scopes, so that `Cores`, `TARGET.Cores`
 * and `other.Cores` all work.
 */
export function evaluate(expression: Expression, scopes: Scopes = {}, context: EvaluationContext = NO_CONTEXT): Value {
  const run = new Run(context, COMPILER)
  const givenSteps = run.stepsLeft
  const value = run.evaluate(expression, frameOf(scopes))
  context.spent?.(givenSteps - run.stepsLeft)
  return value
}

/** Evaluates an ad's attribute, optionally against a target. Returns undefined if the attribute is missing. */
export function evaluateAttribute(
  ad: Ad,
  name: string,
  scopes: Pick<Scopes, 'target'> = {},
  context: EvaluationContext = NO_CONTEXT,
): Value {
  const expression = ad.lookup(name.toLowerCase())
  return expression === undefined ? undefined : evaluate(expression, { ...scopes, my: ad }, context)
}

/** Builds two linked frames, so that `TARGET` within the target refers back to `my`. */
function frameOf({ my, target }: Scopes): Frame {
  const enclosing = my instanceof Ad ? my.enclosing : undefined
  if (target === undefined) return { scope: my, parent: enclosing, other: enclosing?.other }
  const frame: { -readonly [Key in keyof Frame]: Frame[Key] } = { scope: my, parent: enclosing, other: undefined }
  frame.other = { scope: target, parent: target instanceof Ad ? target.enclosing : undefined, other: frame }
  return frame
}
