import { parseBytes, parseDurationMs, RoostError } from '../../overlay/index.ts'
import { RETENTION_MS_MAX } from '../protocol/index.ts'
import { durationText } from './format.ts'

/** Parses a size. Throws `USAGE` if it is invalid; `what` names the option in the error. */
export function bytesOf(text: string, what: string): number {
  const bytes = parseBytes(text)
  if (bytes !== undefined) return bytes
  throw new RoostError('USAGE', `${what}: invalid size ${text}`, { hint: 'use a size such as 500MB or 100GiB' })
}

/**
 * Parses a retention period. The unit is required, so that a user who means days does not lose a file after seconds.
 */
export function parseRetentionMs(text: string, what: string): number {
  const retentionMs = /[a-z]/i.test(text) ? parseDurationMs(text) : undefined
  if (retentionMs && retentionMs <= RETENTION_MS_MAX) return retentionMs
  throw new RoostError('USAGE', `${what}: ${text} is not a duration of at most ${durationText(RETENTION_MS_MAX)}`, {
    hint: 'use a number with a unit, such as 90min, 12h or 30d',
  })
}
