const TIME_UNITS_MS: Readonly<Record<string, number>> = {
  ms: 1,
  s: 1_000,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  d: 86_400_000,
}

/**
 * Parses `2h`, `90m`, `1h30m` or a number of seconds into milliseconds. Returns undefined if the value is invalid,
 * negative or not a safe integer.
 */
export function parseDurationMs(value: unknown): number | undefined {
  if (typeof value === 'number') return whole(Math.round(value * 1_000))
  if (typeof value !== 'string' || value.length > DURATION_CHARS_MAX) return undefined
  const text = value.replaceAll(/\s+/g, '').toLowerCase()
  if (/^[0-9]+(\.[0-9]+)?$/.test(text)) return whole(Math.round(Number(text) * 1_000))
  if (!/^([0-9]+(\.[0-9]+)?(ms|s|min|m|h|d))+$/.test(text)) return undefined
  let totalMs = 0
  for (const [, count, unit] of text.matchAll(/([0-9]+(?:\.[0-9]+)?)(ms|s|min|m|h|d)/g))
    totalMs += Number(count) * TIME_UNITS_MS[unit!]!
  return whole(Math.round(totalMs))
}

const DURATION_CHARS_MAX = 64

function whole(value: number): number | undefined {
  return Number.isSafeInteger(value) && value >= 0 ? value : undefined
}
