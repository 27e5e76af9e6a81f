import { parseBytes, parseDurationMs, RoostError } from '../../overlay/index.ts'
import { RETENTION_MS_MAX } from '../protocol/index.ts'
import { durationText } from './format.ts'

/** `USAGE`, with what it was given for, where it is no size. */
export function bytesOf(text: string, what: string): number {
  const bytes = parseBytes(text)
  if (bytes !== undefined) return bytes
  throw new RoostError('USAGE', `${what} ${text}: no size`, { hint: 'write it as 500MB or 100GiB' })
}

/** The same of how long something is to last. It needs its unit: who means days must not lose a file after seconds. */
export function lastingMsOf(text: string, what: string): number {
  const lastingMs = /[a-z]/i.test(text) ? parseDurationMs(text) : undefined
  if (lastingMs && lastingMs <= RETENTION_MS_MAX) return lastingMs
  throw new RoostError('USAGE', `${what} ${text}: no duration of up to ${durationText(RETENTION_MS_MAX)}`, {
    hint: 'write it as 90min, 12h or 30d',
  })
}
