import { timeOfDayMinutes } from '../../lib/terminal/index.ts'
import {
  childrenOf,
  evaluate,
  formatExpression,
  functionNames,
  isError,
  nearest,
  parseUserExpression,
  referencedNames,
  RoostError,
  unknownNames,
  scopeOf,
  type Expression,
  type Value,
} from '../../overlay/index.ts'

export const CONDITION_CHARS_MAX = 1_000

/** The names that a condition can use, with values of the right types. */
const EXAMPLE = {
  Hour: 12,
  Minute: 30,
  Weekday: 3,
  Weekend: false,
  OnBattery: false,
  Battery: 80,
  OwnerCpuLoad: 0.5,
  OwnerGpuLoad: 0.5,
  IdleMinutes: 15,
}

export type Readings = Partial<typeof EXAMPLE>
type Name = keyof Readings

const NAMES = Object.keys(EXAMPLE) as Name[]
const DAYS = ['Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday', 'Sunday']
/** The constants `Mon` or `Monday` to `Sun` or `Sunday`, numbered from 1 as in ISO 8601. */
const DAY_NUMBERS = Object.fromEntries(DAYS.flatMap((day, at) => [day, day.slice(0, 3)].map((name) => [name, at + 1])))
const QUOTED_DAY = new RegExp(`"(${Object.keys(DAY_NUMBERS).join('|')})"`, 'gi')
const RANGES: Readonly<Record<string, readonly [number, number]>> = {
  hour: [0, 23],
  minute: [0, 59],
  weekday: [1, 7],
  battery: [0, 100],
}
const NAMES_HINT = `use ${NAMES.join(', ')} and the days Mon to Sun; see \`roost node offer --help\``
const HOURS = /(\d+:\w+)\s*[-–]\s*(\d+:\w+)/g
/** Matches attempts at a range of hours, such as `18:00 to 08:00`, `18-8` or `6pm-8am`. */
const MALFORMED_HOURS = /\d:\d|^\s*\d[\w.]*\s*-\s*[\w.]*\s*$/
const HOURS_HINT = "write hours as 18:00-08:00, or combine them as in '18:00-08:00 || Weekend'"

/** A checked `--when` expression. */
export interface Condition {
  readonly names: readonly Name[]
  /** Whether it depends on the owner's load, which changes too fast to follow without hysteresis. */
  readonly usesLoad: boolean
  readonly usesOnlyClock: boolean
  /** Describes parts that are valid but probably mistaken. */
  readonly warnings: readonly string[]
  /** Returns false for anything but `true`, so that a missing reading keeps the machine for its owner. */
  holds(readings: Readings): boolean
}

/** Parses a condition. Throws a syntax error, or `USAGE` for an unknown name or a value that is not a boolean. */
export function parseCondition(text: string): Condition {
  if (text.length > CONDITION_CHARS_MAX) throw invalid(`it is longer than ${CONDITION_CHARS_MAX} characters`)
  // Spaces replace the quotes around a day, so that errors keep their columns.
  const expression = parseUserExpression(text.replace(QUOTED_DAY, ' $1 '))
  const parts = partsOf(expression)
  const vocabulary = { names: [...NAMES, ...Object.keys(DAY_NUMBERS)], isClosed: true }
  for (const { written } of unknownNames(expression, [], vocabulary)) requireKnown('name', written, vocabulary.names)
  for (const part of parts) {
    if (isOrdering(part) && childrenOf(part).some(isOrdering))
      throw invalid(`\`${formatExpression(part)}\` chains two comparisons`, "write 'Hour >= 8 && Hour < 18'")
    if (part.kind === 'call') requireKnown('function', part.name, [...functionNames()])
    if (part.kind !== 'literal' || typeof part.value !== 'string') continue
    if (/^\s*[-+.]?\d|^(true|false)$/i.test(part.value))
      throw invalid(`"${part.value}" is text`, "write numbers, true and false without quotes, as in 'Hour > 12'")
    requireKnown('day', part.value, Object.keys(DAY_NUMBERS))
  }
  const faulty = parts.findLast((part) => isError(valueOf(part, EXAMPLE)))
  if (faulty) throw invalid(`\`${formatExpression(faulty)}\` cannot be evaluated`)
  if (typeof valueOf(expression, EXAMPLE) !== 'boolean')
    throw invalid(`\`${text}\` is neither true nor false`, "write a comparison, such as 'Hour >= 18'")
  const used = referencedNames(expression)
  const names = NAMES.filter((name) => used.has(name.toLowerCase()))
  const holds = (readings: Readings): boolean => valueOf(expression, readings) === true
  const usesOnlyClock = names.length > 0 && names.every((name) => name in clockAt(0))
  const warnings = parts.flatMap(warningsAbout)
  if (usesOnlyClock && !holdsInWeek(holds, names.includes('Minute') ? 1 : 60))
    warnings.push("the condition is never true; for a night, write 'Hour >= 18 || Hour < 8'")
  return { names, usesLoad: names.some((name) => name.endsWith('Load')), usesOnlyClock, warnings, holds }
}

/**
 * Rewrites each range such as `18:00-08:00` in terms of `Hour` and `Minute`, which every release reads. A range includes
 * its start but not its end. Throws `USAGE` if one is malformed.
 */
export function expandHours(text: string): string {
  // In a conditional expression, a colon between numbers is an operator.
  if (text.includes('?') || text.length > CONDITION_CHARS_MAX) return text
  const expanded = text.replace(HOURS, (range, start: string, end: string) => {
    const [from, until] = [timeOfDayMinutes('--when', start), timeOfDayMinutes('--when', end)]
    if (from === until) throw invalid(`${range} starts and ends at the same time`, 'for the whole day, write `always`')
    const bounds = `${compareClock('>=', from)} ${from < until ? '&&' : '||'} ${compareClock('<', until)}`
    return range === text.trim() ? bounds : `(${bounds})`
  })
  if (MALFORMED_HOURS.test(expanded)) throw invalid(`cannot read the hours in "${text}"`, HOURS_HINT)
  return expanded
}

function compareClock(operator: '>=' | '<', minuteOfDay: number): string {
  const [hour, minute] = [Math.floor(minuteOfDay / 60), minuteOfDay % 60]
  return minute === 0 ? `Hour ${operator} ${hour}` : `Hour * 60 + Minute ${operator} ${hour} * 60 + ${minute}`
}

/** Returns the readings of the clock, in the local time zone. */
export function readClock(wallMs: number): Readings {
  const date = new Date(wallMs)
  return clockAt((((date.getDay() + 6) % 7) * 24 + date.getHours()) * 60 + date.getMinutes())
}

function clockAt(minuteOfWeek: number): Readings {
  const day = Math.floor(minuteOfWeek / 1_440) + 1
  return { Hour: Math.floor(minuteOfWeek / 60) % 24, Minute: minuteOfWeek % 60, Weekday: day, Weekend: day >= 6 }
}

function holdsInWeek(holds: Condition['holds'], stepMinutes: number): boolean {
  for (let minute = 0; minute < 7 * 1_440; minute += stepMinutes) if (holds(clockAt(minute))) return true
  return false
}

function valueOf(expression: Expression, readings: Readings): Value {
  return evaluate(expression, { my: scopeOf({ ...DAY_NUMBERS, ...readings }) })
}

function isOrdering(part: Expression): boolean {
  return part.kind === 'binary' && ['<', '<=', '>', '>='].includes(part.operator)
}

function partsOf(expression: Expression): Expression[] {
  return [expression, ...childrenOf(expression).flatMap(partsOf)]
}

function requireKnown(what: string, name: string, known: readonly string[]): void {
  const key = name.toLowerCase()
  if (known.some((one) => one.toLowerCase() === key)) return
  const guess = known.find((one) => key.length > 2 && one.toLowerCase().includes(key)) ?? nearest(name, known)
  throw invalid(`unknown ${what} ${name}${guess === undefined ? '' : `; did you mean ${guess}?`}`)
}

/** Finds a number that is used as a boolean, or compared with a value that it never has. */
function warningsAbout(part: Expression): string[] {
  if (part.kind !== 'binary' && part.kind !== 'unary') return []
  const operands = childrenOf(part)
  const constant = Number(operands.find((one) => one.kind === 'literal')?.value)
  return operands.flatMap((operand) => {
    const range = operand.kind === 'attribute' && RANGES[operand.name.toLowerCase()]
    if (!range) return []
    const isLogical = ['!', '&&', '||'].includes(part.operator)
    const isOutside = part.operator.endsWith('=') && (constant < range[0] || constant > range[1])
    const text = `check \`${formatExpression(part)}\`: ${operand.name} is a number from ${range.join(' to ')}`
    return isLogical || isOutside ? [text] : []
  })
}

function invalid(problem: string, hint = NAMES_HINT): RoostError {
  return new RoostError('USAGE', `--when: ${problem}`, { hint })
}
