const UNIT_SECONDS = { second: 1, minute: 60, hour: 3_600, day: 86_400, week: 604_800 } as const
const NAMED_HOURS: Readonly<Record<string, number>> = { midnight: 0, elevenses: 11, noon: 12, fika: 15, teatime: 16 }

export const TIME_EXAMPLES = 'a time such as `16:00`, `now+1hour`, `tomorrow` or `2026-11-22T08:00`'

/**
 * Converts a time as for `sbatch --begin` to Unix milliseconds, or returns undefined if it is invalid. Times are local
 * unless they end in a zone. A time of day, or a date without a year, means its next occurrence.
 */
export function parseSlurmTime(written: string, nowMs: number): number | undefined {
  const text = written.trim().toLowerCase()
  const relative = /^now\s*(?:([+-]\d{1,8})\s*([a-z]*))?$/.exec(text)
  if (relative) {
    const unit = (relative[2] ?? '').replace(/s$/, '')
    const seconds = Object.entries(UNIT_SECONDS).find(([name]) => name.startsWith(unit))?.[1]
    return seconds && (new Date(nowMs + Number(relative[1] ?? 0) * seconds * 1_000).getTime() || undefined)
  }
  if (/^\d{4}-\d\d-\d\dt[\d:.]+(z|[+-]\d\d:\d\d)$/.test(text)) return Date.parse(text.toUpperCase()) || undefined
  const clock = /(\d\d?):(\d\d)(?::(\d\d))?\s*([ap]m)?|midnight|elevenses|noon|fika|teatime/.exec(text)
  const dayText = text
    .replace(clock?.[0] ?? '', '')
    .replace(/[-t\s]+$/, '')
    .trim()
  const [name = '', hours = 0, minutes = 0, seconds = 0, half] = clock ?? []
  const hour = NAMED_HOURS[name] ?? (half ? (Number(hours) % 12) + (half === 'pm' ? 12 : 0) : Number(hours))
  if (text === '' || Number(hours) > 23 || Number(minutes) > 59 || Number(seconds) > 59) return undefined
  const times = candidateDays(dayText, new Date(nowMs)).map((day) =>
    day.setHours(hour, Number(minutes), Number(seconds)),
  )
  return times.find((timeMs) => timeMs > nowMs) ?? times[0]
}

/** Returns the days that a date can mean, earliest first. */
function candidateDays(text: string, now: Date): Date[] {
  const inDays = (count: number): Date => new Date(now.getFullYear(), now.getMonth(), now.getDate() + count)
  if (text === '') return [inDays(0), inDays(1)]
  if (text === 'today' || text === 'tomorrow') return [inDays(text === 'today' ? 0 : 1)]
  const { year, month, day } =
    /^(?<year>\d{4})-(?<month>\d\d)-(?<day>\d\d)$/.exec(text)?.groups ??
    /^(?<month>\d\d?)[/.]?(?<day>\d\d?)(?:[/.]?(?<year>\d\d))?$/.exec(text.length > 2 ? text : '')?.groups ??
    {}
  const years = year ? [Number(year.padStart(4, '20'))] : [now.getFullYear(), now.getFullYear() + 1]
  return years
    .map((one) => new Date(one, Number(month) - 1, Number(day)))
    .filter((date) => date.getMonth() === Number(month) - 1)
}
