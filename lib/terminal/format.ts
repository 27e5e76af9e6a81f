/** Formats quantities for people. The web console uses this file too, so it imports nothing. */

const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const
const TIME_UNITS = Object.entries({ d: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000 })

/** Formats a size: `1.4 GiB`, `512 B`. */
export function sizeText(bytes: number): string {
  let power = 0
  while (power < SIZE_UNITS.length - 1 && Math.abs(bytes) / 1_024 ** power >= 1_023.5) power++
  const count = bytes / 1_024 ** power
  return `${Math.abs(count) >= 99.95 || power === 0 ? Math.round(count) : count.toFixed(1)} ${SIZE_UNITS[power]}`
}

/** Formats a duration, rounded to its largest units: `20 ms`, `3 min 20 s`, `30 d`. A negative one is `0 s`. */
export function durationText(lengthMs: number, { unitsCount = 2 } = {}): string {
  if (lengthMs < 999.5) return lengthMs < 0.5 ? '0 s' : `${Math.round(lengthMs)} ms`
  const shown = TIME_UNITS.filter(([, unitMs]) => unitMs <= lengthMs).slice(0, unitsCount)
  const stepMs = shown.at(-1)?.[1] ?? 1_000
  let restMs = Math.round(lengthMs / stepMs) * stepMs
  const parts: string[] = []
  for (const [unit, unitMs] of TIME_UNITS) {
    if (restMs >= unitMs) parts.push(`${Math.floor(restMs / unitMs)} ${unit}`)
    restMs %= unitMs
  }
  return parts.join(' ')
}

/** Formats the time since an event: `3 min 20 s ago`. */
export function agoText(atMs: number): string {
  return `${durationText(Date.now() - atMs)} ago`
}

/** Formats a local time with its zone: `2026-11-22 08:00:00 +01:00`, or `2026-11-22 07:00:00 UTC`. */
export function timeText(atMs: number): string {
  const aheadMs = -new Date(atMs).getTimezoneOffset() * 60_000
  const offset = (aheadMs < 0 ? '-' : '+') + new Date(Math.abs(aheadMs)).toISOString().slice(11, 16)
  return `${clockText(atMs)} ${aheadMs === 0 ? 'UTC' : offset}`
}

/** Matches a UTC time in a sentence, but not in a path or in quotes. */
const UTC_TIME = /(?<=^|[ (])(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d(?::\d\d)?)(?: UTC|\.\d{3}Z)(?=$|[\s,;:)])/g

/** Rewrites the times in a daemon's text, which are in UTC because every machine may read them, as `timeText` does. */
export function inLocalTime(text: string): string {
  return text.replaceAll(UTC_TIME, (written, day: string, time: string) => {
    const atMs = Date.parse(`${day}T${time}Z`)
    return Number.isNaN(atMs) ? written : timeText(atMs)
  })
}

/** Formats a local time without its zone, for listings and charts: `2026-11-22 08:00:00`. */
export function clockText(atMs: number, { hasSeconds = true } = {}): string {
  const date = new Date(atMs)
  const two = (value: number): string => String(value).padStart(2, '0')
  const clock = [date.getHours(), date.getMinutes(), ...(hasSeconds ? [date.getSeconds()] : [])]
  return `${date.getFullYear()}-${two(date.getMonth() + 1)}-${two(date.getDate())} ${clock.map(two).join(':')}`
}
