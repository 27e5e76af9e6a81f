// A suspension or its end is first logged as a request (`suspending`). The job's state changes only when the node of every
// running unit has confirmed it.
import type { ControlledJob } from '../log/index.ts'
import { isRunning, type JobEventPayload, type JobView, type UnitView } from '../model/index.ts'
import type { JobContext } from '../ports/index.ts'

/** Returns whether a running unit's node has yet to confirm to this controller what the owner last asked for. */
export function lacksSuspension({ view, suspensions }: ControlledJob, { unitId, state }: UnitView): boolean {
  const [wanted, sent] = [view.suspending ?? view.suspension, suspensions?.get(unitId!)]
  return state === 'running' && wanted !== undefined && !(sent?.isOn === wanted.isOn && sent.isConfirmed)
}

/** Tells a unit's node what the owner last asked for. Returns false if it refuses for now, and throws if it is silent. */
export async function sendSuspension(
  context: JobContext,
  job: ControlledJob,
  { unitId, node }: UnitView,
): Promise<boolean> {
  const { suspending, suspension, lastNumber } = job.view
  const { isOn } = (suspending ?? suspension)!
  const last = job.suspensions?.get(unitId!)
  const sent = last?.isOn === isOn ? last : { isOn, isConfirmed: false }
  job.suspensions ??= new Map()
  job.suspensions.set(unitId!, sent)
  const reply = await context.ask(node!, { type: 'suspend', unitId: unitId!, isOn, asOf: lastNumber })
  sent.isConfirmed ||= reply.type !== 'refused'
  return sent.isConfirmed
}

/** Returns the outcome of the pending request, once all nodes have confirmed it. */
export function suspensionOutcome(job: ControlledJob, view: JobView): JobEventPayload | undefined {
  if (!view.suspending || !isRunning(view) || view.units.some((unit) => lacksSuspension(job, unit))) return undefined
  const { isOn, by, reason } = view.suspending
  return isOn ? { type: 'suspended', by, reason } : { type: 'resumed', by }
}
