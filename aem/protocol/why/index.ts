export {
  allocationOf,
  parseCapacityReport,
  REPORTED_ALLOCATIONS_MAX,
  reportedGpu,
  type BackfillWindow,
  type CapacityReport,
  type OtherGridsReport,
} from './capacity-report.ts'
export { conditionsOf } from './condition.ts'
export { explain, wantedOf, type Explained } from './explain.ts'
export {
  findInterruption,
  findUnitInterruption,
  isStarved,
  starvationAttributes,
  INTERRUPTIONS,
  stateText,
  type Interrupted,
  type Interruption,
  type ObservedJob,
  type Observer,
} from './interruption.ts'
export { describeStatus } from './job-status.ts'
export { findMisfit } from './misfit.ts'
export { closureOf, describePause } from './pause.ts'
export { Refusals, type Refusal } from './refusals.ts'
export { closingText, VERDICT_KINDS, type NodeFacts } from './verdict.ts'
export { longestOf, NOT_ACCEPTED, waitText, type UnitWait } from './wait.ts'
export {
  describeEstimate,
  estimateStart,
  type Outlook,
  type StartEstimate,
  estimateFromQueues,
} from './start-estimate.ts'
