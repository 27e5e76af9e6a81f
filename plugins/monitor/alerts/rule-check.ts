import {
  attributeOf,
  childrenOf,
  formatExpression,
  functionNames,
  isError,
  KNOWN_ATTRIBUTES,
  nearest,
  parseUserExpression,
  RoostError,
  unknownNames,
  type Attributes,
  type Expression,
  type Runtime,
  type Value,
} from '../../../overlay/index.ts'
import { CONDITION_STEPS_MAX, valueOf, type RuleDefinition } from './protocol/index.ts'

/** The step budget for checking a rule, which evaluates many of its parts again. */
const CHECK_STEPS_MAX = 10 * CONDITION_STEPS_MAX
const STATES = ['alive', 'dead', 'left']
const EXAMPLES = { integer: 2 ** 40, real: 1.5, text: '1', version: '1', set: [], boolean: true } as const
const VOLUME = {
  Name: '1',
  Available: true,
  Copies: 2,
  WantedCopies: 3,
  Objects: 9,
  DegradedObjects: 1,
  DamagedFiles: 1,
  Size: 2 ** 40,
  Quota: 2 ** 41,
}

/**
 * Rejects a rule that could never work: with a syntax or type error, or with a name that none of `machines` has.
 * `isForced` allows such names, for a sensor that is not installed yet.
 */
export function checkRule(
  { on, when, clear }: Pick<RuleDefinition, 'on' | 'when' | 'clear'>,
  context: { readonly machines: readonly Attributes[]; readonly isForced: boolean; readonly runtime: Runtime },
): void {
  const { machines, isForced, runtime } = context
  const builtIn = Object.fromEntries(KNOWN_ATTRIBUTES.map(({ name, kind }) => [name, EXAMPLES[kind]]))
  const example: Attributes = on === 'volume' ? VOLUME : { ...builtIn, State: 'alive' }
  const known = on === 'volume' ? [example] : [example, ...machines]
  let stepsLeft = CHECK_STEPS_MAX
  const exampleOf = (part: Expression): Value =>
    valueOf(part, example, runtime, (steps) => {
      stepsLeft -= steps
      if (steps > CONDITION_STEPS_MAX || stepsLeft < 0)
        throw new RoostError('EXPRESSION_TOO_LARGE', 'the condition takes too many steps to evaluate', {
          hint: 'simplify it, or split it into several rules',
        })
    })
  for (const text of clear === undefined ? [when] : [when, clear]) {
    const expression = parseUserExpression(text)
    const [unknown] = unknownNames(expression, known, { isClosed: true })
    if (unknown && (!isForced || on === 'volume'))
      throw unknownError(`${on} attribute`, unknown.written, unknown.guess, hintFor(on, unknown.written))
    checkParts(expression, exampleOf)
    const value = exampleOf(expression)
    if (value !== undefined && !isError(value) && typeof value !== 'boolean')
      throw new RoostError('USAGE', `\`${text}\` is neither true nor false`, {
        hint: "write a comparison, such as 'Load > Cores'",
      })
  }
}

function hintFor(on: RuleDefinition['on'], name: string): string {
  if (on === 'volume') return `volumes have ${Object.keys(VOLUME).join(', ')}`
  if (attributeOf(VOLUME, name) !== undefined) return 'for a rule about volumes, add --on volume'
  return 'put text in double quotes; if a machine will get this label or sensor later, add --force'
}

/** Checks an expression from the inside out, so that an error names the smallest faulty part. */
function checkParts(part: Expression, exampleOf: (part: Expression) => Value): void {
  const fails = (one: Expression): boolean => isError(exampleOf(one))
  const operands = childrenOf(part)
  for (const operand of operands) checkParts(operand, exampleOf)
  if (part.kind === 'call')
    requireKnown('function', part.name, [...functionNames()], 'see docs/reference/expressions.md')
  if (part.kind !== 'binary') return
  const literal = operands.find((one) => one.kind === 'literal')?.value
  if (typeof literal === 'string' && operands.some((one) => one.kind === 'attribute' && /^state$/i.test(one.name)))
    requireKnown('state', literal, STATES, `a machine is ${STATES.join(', ')}`)
  const isOrdering = (one: Expression): boolean => one.kind === 'binary' && /^[<>]=?$/.test(one.operator)
  if (isOrdering(part) && operands.some(isOrdering))
    throw new RoostError('USAGE', `\`${formatExpression(part)}\` chains two comparisons`, { hint: 'join them with &&' })
  const isScaled = (one: Expression): boolean => one.kind === 'literal' || childrenOf(one).some(isScaled)
  if (part.operator === '/' && operands.every((one) => !isScaled(one) && typeof exampleOf(one) === 'bigint'))
    throw new RoostError('USAGE', `\`${formatExpression(part)}\` divides integers, which drops the fraction`, {
      hint: "convert one with real(), or multiply instead, as in 'FreeDisk < 0.1 * Disk'",
    })
  // Other operators can fail merely because of the example's values, as in a division by zero.
  if (/^[<>]=?$|^[=!]=$/.test(part.operator) && fails(part) && !operands.some(fails))
    throw new RoostError('USAGE', `\`${formatExpression(part)}\` compares values of different types`, {
      hint: "write numbers and sizes without quotes, as in 'FreeDisk < 10GiB'",
    })
}

function requireKnown(what: string, name: string, known: readonly string[], hint: string): void {
  if (known.some((one) => one.toLowerCase() === name.toLowerCase())) return
  throw unknownError(what, name, nearest(name, known), hint)
}

function unknownError(what: string, name: string, guess: string | undefined, hint: string): RoostError {
  return new RoostError('USAGE', `unknown ${what} ${name}${guess ? `; did you mean ${guess}?` : ''}`, { hint })
}
