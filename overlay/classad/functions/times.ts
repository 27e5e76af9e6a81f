import { Ad } from '../ad.ts'
import { asInteger, asReal } from '../convert.ts'
import { frameIn, type Run } from '../frame.ts'
import { dayOfWeek, dayOfYear, formatTime } from '../strftime.ts'
import { fieldsOf, parseAbsoluteTime, parseRelativeTime, two, type TimeFields } from '../time-text.ts'
import { AbsoluteTime, ErrorValue, momentAt, RelativeTime, spanOf, type LiteralValue, type Value } from '../value.ts'
import { strict, takes, argumentError, type FunctionTable } from './function.ts'
import { chargeString } from './text.ts'

const WITHOUT_CLOCK = new ErrorValue('the current time is not available in this context')

/** Time functions. They use UTC unless an absolute time has its own offset. */
export const TIME_FUNCTIONS: FunctionTable = {
  time: takes(0, 0, (_, run) => withClock(run, (unixS) => asInteger(unixS))),
  currentTime: takes(0, 0, (_, run) => withClock(run, (unixS) => new AbsoluteTime(unixS, 0))),
  timeZoneOffset: takes(0, 0, () => new RelativeTime(0)),
  dayTime: takes(0, 0, (_, run) => withClock(run, (unixS) => new RelativeTime(unixS % 86_400))),
  absTime: takes(0, 2, (values, run) => absoluteTime(values, run)),
  relTime: strict(1, 1, ([value]) => relativeTime(value)),
  getYear: field('year'),
  getMonth: field('month'),
  getDayOfMonth: field('day'),
  getDayOfYear: part('getDayOfYear', (time) => asInteger(dayOfYear(fieldsOf(time)))),
  getDayOfWeek: part('getDayOfWeek', (time) => asInteger(dayOfWeek(fieldsOf(time)))),
  getDays: part('getDays', undefined, (seconds) => asInteger(Math.trunc(seconds / 86_400))),
  getHours: field('hour', (seconds) => asInteger(Math.trunc((seconds % 86_400) / 3600))),
  getMinutes: field('minute', (seconds) => asInteger(Math.trunc((seconds % 3600) / 60))),
  getSeconds: field('second', (seconds) => asInteger(Math.trunc(seconds % 60))),
  splitTime: strict(1, 1, ([value]) => splitTime(value)),
  formatTime: strict(0, 2, ([value, format = '%c'], run) => {
    if (typeof format !== 'string') return argumentError('formatTime', 'a time and a format')
    if (value === undefined)
      return withClock(run, (unixS) => chargeString(formatTime(fieldsOf(new AbsoluteTime(unixS, 0)), format, 0), run))
    if (value instanceof Ad) return chargeString(formatTime(fieldsOfAd(value, run), format, 0), run)
    const moment = momentOf(value)
    return moment
      ? chargeString(formatTime(fieldsOf(moment), format, moment.offsetS), run)
      : argumentError('formatTime', 'a time and a format')
  }),
  interval: strict(1, 1, ([value]) => {
    const seconds = asInteger(value)
    return typeof seconds === 'bigint' ? interval(seconds) : argumentError('interval', 'a number of seconds')
  }),
}

function withClock(run: Run, make: (unixS: number) => Value): Value {
  const { wallMs } = run.context
  return wallMs === undefined ? WITHOUT_CLOCK : make(Math.floor(wallMs / 1000))
}

function absoluteTime(values: readonly Value[], run: Run): Value {
  if (values.length === 0) return withClock(run, (unixS) => new AbsoluteTime(unixS, 0))
  const error = values.find((value) => value instanceof ErrorValue)
  if (error !== undefined) return error
  if (values.includes(undefined)) return undefined
  const [value, zone] = values
  if (typeof value === 'string')
    return (
      (zone === undefined ? parseAbsoluteTime(value) : undefined) ??
      argumentError('absTime', 'a date and time as a string')
    )
  if (zone === undefined && value instanceof AbsoluteTime) return value
  const offsetS = zone === undefined ? 0 : asReal(zone)
  const unixS = typeof value === 'boolean' ? undefined : asReal(value)
  const moment = typeof unixS === 'number' && typeof offsetS === 'number' ? momentAt(unixS, offsetS) : undefined
  return moment ?? argumentError('absTime', 'seconds since 1970 and an offset in seconds')
}

function relativeTime(value: Value): Value {
  if (typeof value === 'string') return parseRelativeTime(value) ?? argumentError('relTime', 'a duration as a string')
  const seconds = typeof value === 'boolean' ? undefined : asReal(value)
  return (typeof seconds === 'number' ? spanOf(seconds) : undefined) ?? argumentError('relTime', 'a number of seconds')
}

function field(name: keyof TimeFields, ofSpan?: (seconds: number) => Value) {
  return part(`get ${name}`, (time) => asInteger(fieldsOf(time)[name]), ofSpan)
}

function part(name: string, ofMoment?: (time: AbsoluteTime) => Value, ofSpan?: (seconds: number) => Value) {
  return strict(1, 1, ([value]) => {
    if (value instanceof AbsoluteTime && ofMoment) return ofMoment(value)
    if (value instanceof RelativeTime && ofSpan) return ofSpan(value.seconds)
    return argumentError(name, ofMoment ? 'an absolute time' : 'a relative time')
  })
}

/** Converts a value to an absolute time, reading a number as Unix seconds. */
function momentOf(value: Value): AbsoluteTime | undefined {
  if (value instanceof AbsoluteTime) return value
  return typeof value === 'bigint' || typeof value === 'number' ? momentAt(Number(value), 0) : undefined
}

function splitTime(value: Value): Value {
  if (value instanceof RelativeTime) return splitSpan(value.seconds)
  const moment = momentOf(value)
  if (moment === undefined) return argumentError('splitTime', 'a time')
  const { year, month, day, hour, minute, second } = fieldsOf(moment)
  return adOf({
    Type: 'AbsoluteTime',
    Year: asInteger(year),
    Month: asInteger(month),
    Day: asInteger(day),
    Hours: asInteger(hour),
    Minutes: asInteger(minute),
    Seconds: asInteger(second),
    Offset: asInteger(moment.offsetS),
  })
}

/** Splits a duration into fields. The first non-zero field carries the sign. */
function splitSpan(total: number): Value {
  const size = Math.abs(total)
  const parts = [Math.trunc(size / 86_400), Math.trunc(size / 3600) % 24, Math.trunc(size / 60) % 60, size % 60]
  const signed = parts.findIndex((count) => count !== 0)
  if (total < 0) parts[signed] = -parts[signed]!
  const [days, hours, minutes, seconds] = parts
  return adOf({
    Type: 'RelativeTime',
    Days: asInteger(days!),
    Hours: asInteger(hours!),
    Minutes: asInteger(minutes!),
    Seconds: seconds!,
  })
}

function adOf(attributes: Readonly<Record<string, LiteralValue>>): Ad {
  return Ad.of(Object.entries(attributes).map(([name, value]) => [name, { kind: 'literal', value }]))
}

function fieldsOfAd(ad: Ad, run: Run): TimeFields {
  const read = (name: string): number => {
    const found = ad.lookup(name)
    const value = found === undefined ? undefined : run.evaluate(found, frameIn(ad))
    return typeof value === 'bigint' || typeof value === 'number' ? Math.trunc(Number(value)) : 0
  }
  return {
    year: read('year'),
    month: read('month'),
    day: read('day'),
    hour: read('hours'),
    minute: read('minutes'),
    second: read('seconds'),
  }
}

/** Formats seconds as `days+hh:mm:ss`, omitting leading zero fields. */
function interval(total: bigint): string {
  const size = total < 0n ? -total : total
  const sign = total < 0n ? '-' : ''
  const [days, hours, minutes, seconds] = [size / 86_400n, (size / 3600n) % 24n, (size / 60n) % 60n, size % 60n].map(
    Number,
  )
  if (days! > 0) return `${sign}${days}+${two(hours!)}:${two(minutes!)}:${two(seconds!)}`
  if (hours! > 0) return `${sign}${hours}:${two(minutes!)}:${two(seconds!)}`
  return minutes! > 0 ? `${sign}${minutes}:${two(seconds!)}` : `${sign}${seconds}`
}
