export { POLICIES, scheduleCentrally, type Policy, type Scheduled } from './central.ts'
export { fitWorkload } from './fit.ts'
export { boundedSlowdown, jain, measureSchedule, type ScheduleMetrics } from './metrics.ts'
export { syntheticWorkload } from './synthetic.ts'
export { readSwf, type SwfHeader, type SwfRecord } from './swf.ts'
export {
  offeredLoad,
  readWorkload,
  workloadOf,
  type Workload,
  type WorkloadFilter,
  type WorkloadJob,
} from './workload.ts'
