/**
 * Formats Unix milliseconds as `2026-11-21 13:24:46 UTC` without using `Date`. Follows `civil_from_days` in Howard
 * Hinnant, "chrono-compatible low-level date algorithms".
 */
export function utcText(wallMs: number): string {
  const seconds = Math.floor(wallMs / 1_000)
  const days = Math.floor(seconds / 86_400)
  const ofDay = seconds - days * 86_400
  const shifted = days + 719_468
  const era = Math.floor(shifted / 146_097)
  const dayOfEra = shifted - era * 146_097
  const yearOfEra = Math.floor(
    (dayOfEra - Math.floor(dayOfEra / 1_460) + Math.floor(dayOfEra / 36_524) - Math.floor(dayOfEra / 146_096)) / 365,
  )
  const dayOfYear = dayOfEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100))
  const monthFromMarch = Math.floor((5 * dayOfYear + 2) / 153)
  const day = dayOfYear - Math.floor((153 * monthFromMarch + 2) / 5) + 1
  const month = monthFromMarch < 10 ? monthFromMarch + 3 : monthFromMarch - 9
  const year = yearOfEra + era * 400 + (month <= 2 ? 1 : 0)
  const two = (value: number): string => String(value).padStart(2, '0')
  const clock = [Math.floor(ofDay / 3_600), Math.floor(ofDay / 60) % 60, ofDay % 60].map(two).join(':')
  return `${String(year).padStart(4, '0')}-${two(month)}-${two(day)} ${clock} UTC`
}

/**
 * Parses an ISO 8601 UTC time such as `2026-11-21T13:24Z` into Unix milliseconds, following Hinnant's
 * `days_from_civil`. Returns undefined if it is invalid.
 */
export function parseUtc(text: string): number | undefined {
  const match = /^(\d{4})-(\d\d)-(\d\d)[T ](\d\d):(\d\d)(?::(\d\d)(?:\.\d+)?)?(?:Z| UTC)$/.exec(text)
  if (!match) return undefined
  const [year, month, day, hour, minute, second] = match.slice(1).map((digits = '0') => Number(digits)) as Six
  const yearFromMarch = month <= 2 ? year - 1 : year
  const era = Math.floor(yearFromMarch / 400)
  const yearOfEra = yearFromMarch - era * 400
  const dayOfYear = Math.floor((153 * ((month + 9) % 12) + 2) / 5) + day - 1
  const dayOfEra = yearOfEra * 365 + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100) + dayOfYear
  const days = era * 146_097 + dayOfEra - 719_468
  const wallMs = (((days * 24 + hour) * 60 + minute) * 60 + second) * 1_000
  // The round trip rejects dates such as 30 February.
  const isThere = utcText(wallMs) === `${text.slice(0, 10)} ${text.slice(11, 16)}:${match[6] ?? '00'} UTC`
  return isThere && wallMs >= 0 ? wallMs : undefined
}

type Six = [number, number, number, number, number, number]
