import { explainAvailability } from '../../../overlay/index.ts'
import type { AvailabilityReport } from '../../api/index.ts'

/** Says in one line whether a machine stays up, why, and how to change that. Release 0.3 reports only the first. */
export function describeAvailability(report: AvailabilityReport): string {
  const explained = explainAvailability(report)
  return `${report.kind} (${report.reason ?? explained.reason}); ${report.hint ?? explained.hint}`
}
