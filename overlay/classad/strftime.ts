import { daysFromCivil, two, type TimeFields } from './time-text.ts'

/** Returns the day of the year, with 1 January as 0. */
export function dayOfYear({ year, month, day }: TimeFields): number {
  return daysFromCivil(year, month, day) - daysFromCivil(year, 1, 1)
}

/** Returns the weekday, with Sunday as 0. */
export function dayOfWeek({ year, month, day }: TimeFields): number {
  return (((daysFromCivil(year, month, day) + 4) % 7) + 7) % 7
}

const WEEKDAYS = ['Sunday', 'Monday', 'Tuesday', 'Wednesday', 'Thursday', 'Friday', 'Saturday']
const MONTHS = [
  ...['January', 'February', 'March', 'April', 'May', 'June', 'July'],
  ...['August', 'September', 'October', 'November', 'December'],
]

/** Matches a directive with GNU's flag and width. The modifiers E and O have no effect in the C locale. */
const DIRECTIVE = /%([-_0^#]?)([1-9][0-9]?)?[EO]?([A-Za-z%])/g

/** Implements `strftime` for the C locale. Unknown directives are copied unchanged. */
export function formatTime(fields: TimeFields, format: string, offsetS: number): string {
  return format.replace(DIRECTIVE, (whole, flag: string, width: string | undefined, letter: string) => {
    const text = FORMATS[letter]?.(fields, offsetS)
    if (text === undefined) return whole
    return pad(changeCase(text, flag, letter), flag, Number(width ?? 0), letter)
  })
}

function changeCase(text: string, flag: string, letter: string): string {
  if (flag === '#' && 'pZ'.includes(letter)) return text.toLowerCase()
  return (flag === '^' && letter !== 'P') || (flag === '#' && 'aAbBh'.includes(letter)) ? text.toUpperCase() : text
}

function pad(text: string, flag: string, width: number, letter: string): string {
  if (!/^ ?[0-9]+$/.test(text)) return text.padStart(width, flag === '0' ? '0' : ' ')
  const digits = String(Number(text))
  if (flag === '-') return digits.padStart(width)
  const usesSpaces = flag === '_' || (flag !== '0' && 'ekls'.includes(letter))
  return digits.padStart(Math.max(width, text.length), usesSpaces ? ' ' : '0')
}

/** Returns the ISO 8601 week, which belongs to the year of its Thursday. */
function isoWeek(fields: TimeFields): { year: number; week: number } {
  const thursday = daysFromCivil(fields.year, fields.month, fields.day) + 4 - (dayOfWeek(fields) || 7)
  const year = [fields.year + 1, fields.year].find((one) => daysFromCivil(one, 1, 1) <= thursday) ?? fields.year - 1
  return { year, week: Math.floor((thursday - daysFromCivil(year, 1, 1)) / 7) + 1 }
}

const FORMATS: Readonly<Record<string, (fields: TimeFields, offsetS: number) => string>> = {
  '%': () => '%',
  a: (fields) => (WEEKDAYS[dayOfWeek(fields)] ?? '?').slice(0, 3),
  A: (fields) => WEEKDAYS[dayOfWeek(fields)] ?? '?',
  b: ({ month }) => (MONTHS[month - 1] ?? '?').slice(0, 3),
  B: ({ month }) => MONTHS[month - 1] ?? '?',
  c: (fields) => formatTime(fields, '%a %b %e %H:%M:%S %Y', 0),
  C: ({ year }) => two(Math.floor(year / 100)),
  d: ({ day }) => two(day),
  D: (fields) => formatTime(fields, '%m/%d/%y', 0),
  e: ({ day }) => String(day).padStart(2),
  F: (fields) => formatTime(fields, '%Y-%m-%d', 0),
  g: (fields) => formatTime({ ...fields, year: isoWeek(fields).year }, '%y', 0),
  G: (fields) => String(isoWeek(fields).year),
  h: (fields) => formatTime(fields, '%b', 0),
  H: ({ hour }) => two(hour),
  I: ({ hour }) => two(hour % 12 || 12),
  j: (fields) => String(dayOfYear(fields) + 1).padStart(3, '0'),
  k: ({ hour }) => String(hour).padStart(2),
  l: ({ hour }) => String(hour % 12 || 12).padStart(2),
  m: ({ month }) => two(month),
  M: ({ minute }) => two(minute),
  n: () => '\n',
  p: ({ hour }) => (hour < 12 ? 'AM' : 'PM'),
  P: ({ hour }) => (hour < 12 ? 'am' : 'pm'),
  r: (fields) => formatTime(fields, '%I:%M:%S %p', 0),
  R: (fields) => formatTime(fields, '%H:%M', 0),
  s: ({ year, month, day, hour, minute, second }, offsetS) =>
    String(daysFromCivil(year, month, day) * 86_400 + hour * 3600 + minute * 60 + second - offsetS),
  S: ({ second }) => two(second),
  t: () => '\t',
  T: (fields) => formatTime(fields, '%H:%M:%S', 0),
  u: (fields) => String(dayOfWeek(fields) || 7),
  U: (fields) => two(Math.floor((dayOfYear(fields) + 7 - dayOfWeek(fields)) / 7)),
  V: (fields) => two(isoWeek(fields).week),
  w: (fields) => String(dayOfWeek(fields)),
  W: (fields) => two(Math.floor((dayOfYear(fields) + 7 - ((dayOfWeek(fields) + 6) % 7)) / 7)),
  x: (fields) => formatTime(fields, '%m/%d/%y', 0),
  X: (fields) => formatTime(fields, '%H:%M:%S', 0),
  y: ({ year }) => two(((year % 100) + 100) % 100),
  Y: ({ year }) => String(year),
  z: (_, offsetS) => zoneOf(offsetS),
  Z: (_, offsetS) => (offsetS === 0 ? 'UTC' : zoneOf(offsetS)),
}

function zoneOf(offsetS: number): string {
  const minutes = Math.trunc(Math.abs(offsetS) / 60)
  return `${offsetS < 0 ? '-' : '+'}${two(Math.trunc(minutes / 60))}${two(minutes % 60)}`
}
