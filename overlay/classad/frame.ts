import type { Ad, Scope } from './ad.ts'
import { EVALUATION_DEPTH_MAX, EVALUATION_STEPS_MAX } from './bounds.ts'
import type { Rng } from '../env/index.ts'
import type { Expression } from './syntax.ts'
import { ErrorValue, type Value } from './value.ts'

/** The scopes in which an expression is evaluated. */
export interface Frame {
  /** The first scope searched for bare names. */
  readonly scope: Scope | undefined
  /** The enclosing frame, if `scope` is a nested ad. */
  readonly parent: Frame | undefined
  /** The other side of a match. */
  readonly other: Frame | undefined
}

/** External inputs to an evaluation. A function that needs a missing input returns an error. */
export interface EvaluationContext {
  /** Unix time, for `time()` and related functions. */
  readonly wallMs?: number
  /** The random source for the `random` function. */
  readonly rng?: Rng
  /** The step budget. The default and maximum is `EVALUATION_STEPS_MAX`. */
  readonly stepsMax?: number
  /** Receives the number of steps used, so that a caller can budget a series of evaluations. */
  readonly spent?: (steps: number) => void
}

export const OUT_OF_STEPS = new ErrorValue(`the evaluation took more than ${EVALUATION_STEPS_MAX} steps`)
export const TOO_DEEP = new ErrorValue('attribute references are nested too deeply')
export const CIRCULAR = new ErrorValue('an attribute refers to itself')

/** A compiled expression, evaluated in a frame within a run's budget. */
export type Code = (frame: Frame, run: Run) => Value

/** The compiler's interface. It is injected because built-in functions cannot import the compiler that imports them. */
export interface Evaluator {
  /** Evaluates an expression in `frame`, within the run's remaining budget. */
  enter(expression: Expression, frame: Frame, run: Run): Value
  /** Returns the number of nodes in an expression. */
  sizeOf(expression: Expression): number
}

/** The state of one evaluation: its remaining budget and the stack of active expressions. */
export class Run {
  readonly context: EvaluationContext
  stepsLeft: number
  depthLeft = EVALUATION_DEPTH_MAX
  readonly #evaluator: Evaluator
  readonly #active: (Expression | Scope | undefined)[] = []

  constructor(context: EvaluationContext, evaluator: Evaluator) {
    this.#evaluator = evaluator
    this.context = context
    this.stepsLeft = Math.min(context.stepsMax ?? EVALUATION_STEPS_MAX, EVALUATION_STEPS_MAX)
  }

  /** Deducts steps. Returns false if the budget is exhausted, after which everything evaluates to an error. */
  charge(steps: number): boolean {
    this.stepsLeft -= steps
    return this.stepsLeft >= 0
  }

  evaluate(expression: Expression, frame: Frame): Value {
    return this.#evaluator.enter(expression, frame, this)
  }

  /** Deducts one step per node of an expression. */
  chargeFor(expression: Expression): boolean {
    return this.charge(this.#evaluator.sizeOf(expression))
  }

  /** Pushes an expression. Returns false if it is already active in this scope, which is a circular reference. */
  enter(expression: Expression, scope: Scope | undefined): boolean {
    const active = this.#active
    this.stepsLeft -= active.length >> 4
    for (let at = 0; at < active.length; at += 2)
      if (active[at] === expression && active[at + 1] === scope) return false
    active.push(expression, scope)
    return true
  }

  leave(): void {
    this.#active.length -= 2
  }
}

/** Returns the frame for evaluating an ad's attributes. */
export function frameIn(ad: Ad): Frame {
  return { scope: ad, parent: ad.enclosing, other: ad.enclosing?.other }
}

export interface Found {
  readonly item: Value | Expression
  readonly frame: Frame
}

/** Finds an attribute in the innermost enclosing ad that defines it. */
export function findNear(frame: Frame, key: string): Found | undefined {
  for (let at: Frame | undefined = frame; at !== undefined; at = at.parent) {
    const item = at.scope?.lookup(key)
    if (item !== undefined) return { item, frame: at }
  }
  return undefined
}

export function rootOf(frame: Frame): Frame {
  let root = frame
  while (root.parent !== undefined) root = root.parent
  return root
}

/** Distinguishes expressions from values, which have no `kind`. */
export function isExpression(item: Value | Expression): item is Expression {
  return typeof item === 'object' && 'kind' in item
}
