const UNIT_SECONDS = { second: 1, minute: 60, hour: 3_600, day: 86_400, week: 604_800 } as const
const NAMED_HOURS: Readonly<Record<string, number>> = { midnight: 0, elevenses: 11, noon: 12, fika: 15, teatime: 16 }
const CLOCK = /(\d\d?):(\d\d)(?::(\d\d)(?:[.,](\d+))?)?\s*([ap]m)?|midnight|elevenses|noon|fika|teatime/
/** A zone follows a time of day: `Z`, `UTC`, `+02`, `+0200` or `+02:00`. */
const ZONE = /(?<=\d:\d\d(?:[.,]\d{1,9})?) ?(?:z|utc|(?:utc)?([+-])([01]\d|2[0-3])(?::?([0-5]\d))?)$/
const MINUTE_MS = 60_000

export const TIME_EXAMPLES = 'a time such as `16:00`, `now+1hour`, `2026-11-22T08:00` or `2026-11-22T08:00+01:00`'

/**
 * Converts a time that a user wrote, in ISO 8601 or as for `sbatch --begin`, to Unix milliseconds. It is local unless it
 * ends in a zone. A time of day, or a date without a year, means its next occurrence, or with `direction` -1 its last.
 * Returns undefined if the text is invalid or the time does not exist, as on 30 February or when clocks go forward.
 */
export function parseTimeMs(written: string, nowMs: number, direction: 1 | -1 = 1): number | undefined {
  const text = written.trim().toLowerCase()
  const relative = /^now\s*(?:([+-]\d{1,8})\s*([a-z]*))?$/.exec(text)
  if (relative) {
    const unit = (relative[2] ?? '').replace(/s$/, '')
    const seconds = Object.entries(UNIT_SECONDS).find(([name]) => name.startsWith(unit))?.[1]
    return seconds && (new Date(nowMs + Number(relative[1] ?? 0) * seconds * 1_000).getTime() || undefined)
  }
  const [zone = '', sign = '+', zoneHours = 0, zoneMinutes = 0] = ZONE.exec(text) ?? []
  const offsetMs = Number(`${sign}1`) * (Number(zoneHours) * 60 + Number(zoneMinutes)) * MINUTE_MS
  const wallText = text.slice(0, text.length - zone.length)
  const [clock = '', hours = 0, minutes = 0, seconds = 0, fraction = 0, half] = CLOCK.exec(wallText) ?? []
  if (text === '' || Number(hours) > (half ? 12 : 23) || Number(minutes) > 59 || Number(seconds) > 59) return undefined
  const hour = NAMED_HOURS[clock] ?? (half ? (Number(hours) % 12) + (half === 'pm' ? 12 : 0) : Number(hours))
  const ofDayMs = (hour * 60 + Number(minutes)) * MINUTE_MS + Math.round(Number(`${seconds}.${fraction}`) * 1_000)
  const dayText = wallText
    .replace(clock, '')
    .replace(/[-t\s]{1,3}$/, '')
    .trim()
  const now = new Date(zone ? nowMs + offsetMs : wallMsOf(nowMs))
  const times = candidateDays(dayText, now, direction).flatMap((dayMs) =>
    zone ? dayMs + ofDayMs - offsetMs : (localMsOf(dayMs + ofDayMs, clock !== '') ?? []),
  )
  return times.find((timeMs) => (direction === 1 ? timeMs > nowMs : timeMs <= nowMs)) ?? times[0]
}

/** Returns what a local clock shows at a moment, counted as if it were UTC. */
function wallMsOf(atMs: number): number {
  return atMs - new Date(atMs).getTimezoneOffset() * MINUTE_MS
}

/** Inverts `wallMsOf`. A repeated hour means its first pass. A skipped one is refused only if `isExact`. */
function localMsOf(wallMs: number, isExact: boolean): number | undefined {
  const atMs = Date.parse(new Date(wallMs).toISOString().replace('Z', ''))
  return !isExact || Math.abs(wallMsOf(atMs) - wallMs) < MINUTE_MS ? atMs : undefined
}

/** Returns the days that a date can mean, nearest first. They and `now` are counted as if they were UTC. */
function candidateDays(text: string, now: Date, direction: 1 | -1): number[] {
  const thisYear = now.getUTCFullYear()
  const inDays = (count: number): number => Date.UTC(thisYear, now.getUTCMonth(), now.getUTCDate() + count)
  if (text === '') return [inDays(0), inDays(direction)]
  if (text === 'today' || text === 'tomorrow') return [inDays(text === 'today' ? 0 : 1)]
  const { year, month, day } =
    /^(?<year>\d{4})-(?<month>\d\d)-(?<day>\d\d)$/.exec(text)?.groups ??
    /^(?<month>\d\d?)[/.]?(?<day>\d\d?)(?:[/.]?(?<year>\d\d))?$/.exec(text.length > 2 ? text : '')?.groups ??
    {}
  const years = year ? [Number(year.padStart(4, '20'))] : [thisYear, thisYear + direction]
  return years
    .map((one) => Date.UTC(one, Number(month) - 1, Number(day)))
    .filter((dayMs) => new Date(dayMs).getUTCMonth() === Number(month) - 1)
}
