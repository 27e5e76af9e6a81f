import type { AvailabilityReport } from '../../api/index.ts'

/** Says in one line whether a machine stays up, why, and how to change that. */
export function describeAvailability({ kind, reason, hint }: AvailabilityReport): string {
  return `${kind} (${reason}); ${hint}`
}
