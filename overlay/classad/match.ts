import type { Ad } from './ad.ts'
import { evaluateAttribute } from './evaluate.ts'
import type { EvaluationContext } from './frame.ts'
import { isTrue } from './value.ts'

/** Returns whether `offered` satisfies the `Requirements` of `wanting`. False if there are none. */
export function isAcceptedBy(wanting: Ad, offered: Ad, context?: EvaluationContext): boolean {
  return isTrue(evaluateAttribute(wanting, 'requirements', { target: offered }, context))
}

/** Returns whether each ad meets the other's `Requirements`. An ad without `Requirements` matches nothing. */
export function symmetricMatch(left: Ad, right: Ad, context?: EvaluationContext): boolean {
  return isAcceptedBy(left, right, context) && isAcceptedBy(right, left, context)
}
