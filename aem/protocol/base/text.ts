/** Formats a size in the largest unit that fits, with up to 2 decimals. Rounded values start with "about". */
export function bytesText(bytes: number): string {
  for (const [unit, size] of BYTE_UNITS) {
    if (Math.abs(bytes) < size) continue
    const rounded = Number((bytes / size).toFixed(2))
    return `${rounded * size === bytes ? '' : 'about '}${rounded}${unit}`
  }
  return `${bytes} bytes`
}

const BYTE_UNITS = [
  ['TiB', 2 ** 40],
  ['GiB', 2 ** 30],
  ['MiB', 2 ** 20],
  ['KiB', 2 ** 10],
] as const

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

/** Joins items as `a, b and c`. */
export function listText(items: readonly string[]): string {
  return items.length < 2 ? (items[0] ?? '') : `${items.slice(0, -1).join(', ')} and ${items.at(-1)!}`
}
