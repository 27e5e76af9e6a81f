import { knownAttribute } from '../attributes/index.ts'
import type { Box } from '../layout/index.ts'

type Interval = NonNullable<ReturnType<Box['get']>>[number]
type End = Interval['high']

/** The length at which the description of a query's attribute ranges is truncated. */
const BOX_CHARS_MAX = 400

/** Describes a box, as in `Cores >= 8, Os = "linux"`. A box that contains every node gives the empty string. */
export function boxText(box: Box): string {
  const conditions = [...box].map(([name, intervals]) => {
    const known = knownAttribute(name)?.name ?? name
    return withoutImplicitBooleans(intervals)
      .map((interval) => `${known} ${intervalText(interval)}`)
      .join(' or ')
  })
  const text = conditions.join(', ')
  return text.length <= BOX_CHARS_MAX ? text : `${text.slice(0, BOX_CHARS_MAX)}...`
}

/** Hides the boolean intervals that a numeric comparison adds by treating booleans as 0 and 1. */
function withoutImplicitBooleans(intervals: readonly Interval[]): readonly Interval[] {
  const others = intervals.filter(({ low, high }) => typeof low !== 'boolean' || (high !== true && high !== -Infinity))
  return others.length === 0 ? intervals : others
}

function intervalText({ low, high }: Interval): string {
  const from = boundText(low, { at: '>=', beyond: '>' })
  const to = boundText(high, { at: '<', beyond: '<=' })
  // Print `>= x and <= x` as `= x`.
  if (from?.startsWith('>= ') && to === `<= ${from.slice(3)}`) return `= ${from.slice(3)}`
  if (from !== undefined && to !== undefined) return `${from} and ${to}`
  return from ?? to ?? kindText(low, high)
}

/**
 * Describes a numeric or string bound. A bound at a value's immediate successor is printed as that value with the
 * `beyond` operator. Returns undefined for a boundary between types.
 */
function boundText(end: End, words: { readonly at: string; readonly beyond: string }): string | undefined {
  if (typeof end === 'number' && Number.isFinite(end)) {
    const short = Number(end.toPrecision(15))
    return short < end ? `${words.beyond} ${short}` : `${words.at} ${end}`
  }
  if (typeof end !== 'string' || end === '') return undefined
  return end.endsWith('\0')
    ? `${words.beyond} ${JSON.stringify(end.slice(0, -1))}`
    : `${words.at} ${JSON.stringify(end)}`
}

function kindText(low: End, high: End): string {
  if (low === null) return high === undefined ? 'is anything' : 'is undefined'
  if (low === false) return high === true ? '= false' : 'is a boolean or a number'
  if (low === true) return '= true'
  if (typeof low === 'string') return 'is a string'
  return typeof low === 'number' ? 'is a number' : 'is defined'
}
