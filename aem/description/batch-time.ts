/**
 * Converts a Slurm time to seconds: `minutes`, `minutes:seconds`, `hours:minutes:seconds` or
 * `days-hours[:minutes[:seconds]]`. Returns undefined if it is invalid.
 */
export function slurmSeconds(text: string): number | undefined {
  const [, days, rest] = /^(?:(\d{1,6})-)?(\d{1,9}(?::\d{1,6}){0,2})$/.exec(text) ?? []
  if (rest === undefined) return undefined
  const parts = rest.split(':').map(Number)
  const [hours, minutes, seconds] =
    days !== undefined ? parts : parts.length === 3 ? parts : [0, parts[0]!, parts[1] ?? 0]
  return ((Number(days ?? 0) * 24 + hours!) * 60 + (minutes ?? 0)) * 60 + (seconds ?? 0)
}

/** Converts a VISHNU time, `[[[days:]hours:]minutes:]seconds`, to seconds. Returns undefined if it is invalid. */
export function vishnuSeconds(text: string): number | undefined {
  if (!/^\d{1,9}(:\d{1,6}){0,3}$/.test(text)) return undefined
  const scales = [1, 60, 3_600, 86_400]
  return text
    .split(':')
    .toReversed()
    .reduce((sum, part, index) => sum + Number(part) * scales[index]!, 0)
}
