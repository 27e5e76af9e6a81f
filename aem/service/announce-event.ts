import type { Host } from '../../overlay/contract/index.ts'
import { hideEventFailure, publicEvent, isRangeEvent, type JobEvent, type JobView } from '../protocol/index.ts'

/** Events that every job goes through. They are in the job's own log, so the daemon logs them at debug level. */
const ROUTINE_EVENTS: ReadonlySet<string> = new Set(['matched', 'placed', 'unit-started', 'unit-exited', 'elements'])

/** Writes a job's event to the daemon's log and publishes it. */
export function announceEvent(host: Host, event: JobEvent, view: JobView): void {
  // Followers expand range events themselves.
  const isRange = isRangeEvent(event)
  const level = isRange || ROUTINE_EVENTS.has(event.type) ? 'debug' : 'info'
  host.log[level]({ job: view.id, event: event.type, state: view.state }, 'job event')
  void publish(host, view.id, isRange ? event : hideEventFailure(publicEvent(event)))
}

/** Notifies watchers through pub/sub, which every node can read, on a best-effort basis. The job's log is authoritative. */
async function publish(host: Host, jobId: string, event: ReturnType<typeof publicEvent>): Promise<void> {
  try {
    await host.events.publish(`job:${jobId}`, event)
  } catch (error) {
    host.log.debug({ job: jobId, error }, 'failed to publish job event')
  }
}
