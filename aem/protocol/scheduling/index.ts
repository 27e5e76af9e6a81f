export type { NodeState, Plan } from './backfill.ts'
export { endsOf, GUESS_MS_MAX } from './backfill.ts'
export { openFrom, UNLIMITED_MS, narrowGpusFrom, type Closure, type Limited } from './closures.ts'
export type { Forecast } from './estimate.ts'
export { FairShare } from './fair-share.ts'
export {
  fits,
  minus,
  assignGpus,
  gpuShortage,
  leastOf,
  narrowGpus,
  plus,
  resourcesOf,
  shareIn,
  WHOLE_GPU,
  type Occupied,
  type Resources,
  type UnitRequest,
  type Demand,
} from './request.ts'
export { spareTimeline, type Taken } from './timeline.ts'
export { UnitQueue, type QueueNode } from './unit-queue.ts'
export type { Preemptible, Preemption } from './victims.ts'
export { Debts } from './debts.ts'
export { AGE_MS, believedAgeMs } from './queue-order.ts'
