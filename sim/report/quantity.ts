import type { Label } from './style.ts'

/** A unit for display, and its size in the unit in which results are stored. */
export type Scale = readonly [name: string, size: number]

const BYTES = ['bytes', 'kB', 'MB', 'GB', 'TB'].map((name, power): Scale => [name, 1_000 ** power])
const SCALES = new Map<string, readonly Scale[]>([
  ['share', [['%', 0.01]]],
  ['ms', Object.entries({ ms: 1, s: 1_000, min: 60_000, h: 3_600_000, days: 86_400_000 })],
  ['bytes', BYTES],
  ['bytes/s', BYTES.map(([name, size]) => [`${name}/s`, size])],
])

/** Dimensionless units, which axes name but numbers do not. */
const UNWRITTEN = new Set(['', 'count', 'ratio', 'text'])

/** Returns the largest display unit in which a value is at least 1.5. */
export function scaleFor(value: number, unit: string): Scale {
  const scales = SCALES.get(unit) ?? [[unit, 1]]
  return scales.findLast(([, size]) => Math.abs(value) >= 1.5 * size) ?? scales[0]!
}

/** Returns one display unit for values that are to be compared: that of the smallest one that is not 0. */
export function commonScale(values: readonly number[], unit: string): Scale {
  const sizes = values.map(Math.abs).filter((size) => size > 0)
  return scaleFor(sizes.length === 0 ? 0 : Math.min(...sizes), unit)
}

/** Formats a result with its unit and an optional margin of error: `99.2%`, `3.70 ± 0.12 nodes`. */
export function quantityText(value: number | string | null, unit: string, error = 0): string {
  if (value === null) return 'n/a'
  if (typeof value === 'string') return value || 'none'
  const scale = scaleFor(value, unit)
  return withUnit(numberText(value, scale, error), scale)
}

/** Formats two values in one unit: `165 to 193 ms`. Returns one value if they look the same. */
export function rangeText(from: number, to: number, unit: string): string {
  const scale = commonScale([from, to], unit)
  const numbers = new Set([from, to].map((value) => numberText(value, scale)))
  return withUnit([...numbers].join(scale[0] === '%' ? '% to ' : ' to '), scale)
}

/** Formats a value and its margin of error in a display unit, without naming the unit. */
export function numberText(value: number, [name, size]: Scale, error = 0): string {
  // A share must not be rounded up to 100%, and a value needs as many decimals as its error.
  const gap = name === '%' && value < 1 ? 1 - value : 0
  const decimals = Math.max(decimalsOf(value / size, 3), decimalsOf(gap / size, 1), decimalsOf(error / size, 1))
  const format = { maximumFractionDigits: decimals, minimumFractionDigits: error > 0 ? decimals : 0 }
  return (error > 0 ? [value, error] : [value]).map((part) => (part / size).toLocaleString('en-US', format)).join(' ± ')
}

export function withUnit(number: string, [name]: Scale): string {
  if (name === '%') return `${number}%`
  if (UNWRITTEN.has(name)) return number
  return `${number} ${number === '1' ? name.replace(/(?<=[a-z]{3})s$/, '') : name}`
}

/** Returns the number of decimals that show a value to `digits` significant digits. */
function decimalsOf(value: number, digits: number): number {
  if (value === 0) return 0
  return Math.min(DECIMALS_MAX, Math.max(0, digits - 1 - Math.floor(Math.log10(Math.abs(value)))))
}
const DECIMALS_MAX = 12

/** Formats a label as the title of an axis or a column: `Latency (ms)`. */
export function titleOf([words, unit]: Label): string {
  return unit === '' || unit === 'text' ? words : `${words} (${unit})`
}

/** Lowercases the first word of a label for use inside a sentence, unless it is an acronym. */
export function lowered(words: string): string {
  return words.replace(/^[A-Z](?=[a-z])/, (letter) => letter.toLowerCase())
}

export function capitalised(words: string): string {
  return words.charAt(0).toUpperCase() + words.slice(1)
}
