import { RoostError } from '../../overlay/index.ts'
import { durationMs } from '../config/index.ts'

/** Parses a duration such as `500ms`, `90m` or `7d` into milliseconds. Throws a `USAGE` error that names the flag. */
export function parseDurationMs(text: string, flag: string): number {
  const ms = durationMs(text)
  if (ms === undefined)
    throw new RoostError('USAGE', `${flag}: "${text}" is not a duration`, { hint: 'write 500ms, 5s, 90m, 24h or 7d' })
  return ms
}

/**
 * Parses a duration from now (`2h`) or an ISO 8601 time into Unix milliseconds. A time of day without a zone is local.
 * Throws a `USAGE` error that names the flag.
 */
export function parseTimeMs(text: string, flag: string): number {
  const isSpan = /^([\d.]+[a-z]+)+$/.test(text)
  const atMs = isSpan ? Date.now() + parseDurationMs(text, flag) : Date.parse(text)
  if (isSpan || (/^\d{4}-\d{2}-\d{2}/.test(text) && !Number.isNaN(atMs))) return atMs
  throw new RoostError('USAGE', `${flag}: "${text}" is not a valid time`, {
    hint: 'write 2h, 2026-11-22 or 2026-11-22T08:00',
  })
}

/** Formats a time as `2026-11-22 08:00:00 UTC`. */
export function formatTime(wallMs: number): string {
  return `${new Date(wallMs).toISOString().slice(0, 19).replace('T', ' ')} UTC`
}

/** Parses a whole number from `min` to `max`. Throws a `USAGE` error that names the flag. */
export function parseCount(
  text: string,
  flag: string,
  { min, max }: { readonly min: number; readonly max: number },
): number {
  const count = /^\d+$/.test(text) ? Number(text) : NaN
  if (!(count >= min && count <= max))
    throw new RoostError('USAGE', `${flag}: "${text}" is not a whole number from ${min} to ${max}`)
  return count
}

/** Formats a duration with its two largest units, such as `3m 20s` or `2d 4h`. */
export function formatDuration(ms: number): string {
  const seconds = Math.max(0, Math.floor(ms / 1_000))
  const parts: [number, string][] = [
    [Math.floor(seconds / 86_400), 'd'],
    [Math.floor(seconds / 3_600) % 24, 'h'],
    [Math.floor(seconds / 60) % 60, 'm'],
    [seconds % 60, 's'],
  ]
  const first = parts.findIndex(([count]) => count > 0)
  if (first === -1) return '0s'
  return parts
    .slice(first, first + 2)
    .filter(([count]) => count > 0)
    .map(([count, unit]) => `${count}${unit}`)
    .join(' ')
}

/** Formats a size in the syntax that queries accept, such as `23.5GiB`. */
export function formatBytes(bytes: number): string {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB']
  let value = bytes
  let unit = 0
  while (value >= 1024 && unit < units.length - 1) [value, unit] = [value / 1024, unit + 1]
  return `${unit === 0 || value >= 100 ? Math.round(value) : value.toFixed(1)}${units[unit]}`
}
