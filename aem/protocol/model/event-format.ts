import { UPDATE_FORMAT } from '../jobspec/index.ts'
import type { JobEvent } from './events.ts'
import { RANGES_FORMAT } from './ranges.ts'

/** The job format that has the event `leased`. */
export const EXTENDED_LEASES_FORMAT = 6

/** Returns the job format that a log's replicas need for an event, beyond what its job's description needs. */
export function eventFormatOf(event: JobEvent): number {
  if (event.type === 'elements') return Math.max(1, ...event.events.map((one) => eventFormatOf(one.event)))
  if (event.type === 'leased') return EXTENDED_LEASES_FORMAT
  if (event.type === 'updated') return UPDATE_FORMAT
  return event.type === 'range-leased' ? RANGES_FORMAT : 1
}

/** The fields of a job's view that tell which events its log has. */
interface LoggedTraces {
  readonly hasExtendedLeases?: true
  readonly update?: object
  readonly hasUpdatedElements?: true
  readonly array?: { readonly hasLeased?: boolean }
}

/** Returns the highest `eventFormatOf` in the log behind a view. */
export function loggedFormatOf({ hasExtendedLeases, update, hasUpdatedElements, array }: LoggedTraces): number {
  if (hasExtendedLeases) return EXTENDED_LEASES_FORMAT
  if (update ?? hasUpdatedElements) return UPDATE_FORMAT
  return array?.hasLeased ? RANGES_FORMAT : 1
}
