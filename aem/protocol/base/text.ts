export { bytesText, listText } from '../../../overlay/index.ts'

export function countText(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`
}

/** Formats a duration, rounded up: `45 s`, `12 min`, `3 days`. */
export function spanText(lengthMs: number): string {
  const seconds = Math.max(0, Math.ceil(lengthMs / 1_000))
  if (seconds < 120) return `${seconds} s`
  const minutes = Math.ceil(seconds / 60)
  if (minutes < 120) return `${minutes} min`
  const hours = Math.ceil(minutes / 60)
  return hours < 48 ? `${hours} h` : `${Math.ceil(hours / 24)} days`
}
