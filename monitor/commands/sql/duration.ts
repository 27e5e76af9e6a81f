import { parseDurationMs, RoostError } from '../../../overlay/index.ts'

/** Parses a flag's duration, if it is given. Throws `USAGE` unless it lies between the durations `min` and `max`. */
export function durationMsOf(flag: string, text: string | undefined, min: string, max: string): number | undefined {
  if (text === undefined) return undefined
  const [ms = NaN, minMs = 0, maxMs = 0] = [text, min, max].map(parseDurationMs)
  if (ms >= minMs && ms <= maxMs) return ms
  throw new RoostError('USAGE', `${flag} must be a duration from ${min} to ${max}, not "${text}"`, {
    hint: `for example, ${flag} 5m`,
  })
}
