import { parseDurationMs } from '../../overlay/index.ts'

/**
 * Parses the duration in a setting or flag, such as `500ms` or `1h30m`. Unlike in a job file, it needs a unit, has no
 * spaces and is at least 1 ms. Returns undefined for anything else.
 */
export function durationMs(text: string): number | undefined {
  const ms = /^[\d.a-z]+[a-z]$/.test(text.trim()) ? parseDurationMs(text.trim()) : undefined
  return ms === 0 ? undefined : ms
}
