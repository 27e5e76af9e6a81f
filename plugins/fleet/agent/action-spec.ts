import { z } from 'zod'
import { parseDurationMs } from '../../../overlay/index.ts'
import { COMMAND_CHARS_MAX, TIMEOUT_MS_DEFAULT, TIMEOUT_MS_MAX } from './limits.ts'

/** A named action of a profile, with its defaults filled in. */
export interface ActionSpec {
  /** A script for bash. */
  readonly command: string
  readonly timeoutMs: number
  /** Whether it waits until the machine is drained and idle. */
  readonly isIntrusive: boolean
  /** Whether it goes to the front of the queue. */
  readonly isUrgent: boolean
}

const TIMEOUT_PROBLEM = 'expected a duration from 1s to 24h'

/** One entry of a merged profile's `actions`, as it is written. */
export const actionSchema = z.strictObject({
  command: z.string().min(1).max(COMMAND_CHARS_MAX),
  timeout: z.string(TIMEOUT_PROBLEM).refine(isTimeout, TIMEOUT_PROBLEM).optional(),
  intrusive: z.boolean().optional(),
  urgent: z.boolean().optional(),
})
export type ActionEntry = z.infer<typeof actionSchema>

export function specOf({ command, timeout, intrusive = false, urgent = false }: ActionEntry): ActionSpec {
  const timeoutMs = (timeout === undefined ? undefined : parseDurationMs(timeout)) ?? TIMEOUT_MS_DEFAULT
  return { command, timeoutMs, isIntrusive: intrusive, isUrgent: urgent }
}

function isTimeout(text: string): boolean {
  const ms = parseDurationMs(text) ?? 0
  return ms >= 1_000 && ms <= TIMEOUT_MS_MAX
}
