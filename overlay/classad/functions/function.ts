import type { Code, Frame, Run } from '../frame.ts'
import type { Expression } from '../syntax.ts'
import { ErrorValue, type Value } from '../value.ts'

/** A built-in function. The argument count is checked before it is called. */
export type ClassAdFunction = ValueFunction | LazyFunction

interface ArgumentCount {
  readonly countMin: number
  readonly countMax: number
}

/** A function of evaluated arguments, which may be undefined or errors. */
export interface ValueFunction extends ArgumentCount {
  readonly apply: (values: readonly Value[], run: Run) => Value
}

/** A function that chooses which arguments to evaluate, and in which frame. */
export interface LazyFunction extends ArgumentCount {
  readonly lazy: (call: LazyCall) => Value
}

export interface LazyCall {
  readonly expressions: readonly Expression[]
  readonly codes: readonly Code[]
  readonly frame: Frame
  readonly run: Run
}

export type FunctionTable = Readonly<Record<string, ClassAdFunction>>

/** Marks a variadic function. The parser's limits still apply. */
export const ANY_COUNT = Infinity

export function takes(countMin: number, countMax: number, apply: ValueFunction['apply']): ValueFunction {
  return { countMin, countMax, apply }
}

/** Defines a function that propagates an error argument, or else an undefined one, without calling `apply`. */
export function strict(countMin: number, countMax: number, apply: ValueFunction['apply']): ValueFunction {
  return takes(countMin, countMax, (values, run) => {
    const error = values.find((value) => value instanceof ErrorValue)
    if (error !== undefined) return error
    return values.includes(undefined) ? undefined : apply(values, run)
  })
}

export function argumentError(name: string, expected: string): ErrorValue {
  return new ErrorValue(`${name} takes ${expected}`)
}
