export { candidatesFor, standingOf, type StandingPorts } from './candidates.ts'
export { keeperChoiceOf, type ChooseKeepers } from './checkpoint-copies.ts'
export { inputCopiesCountOf } from './input-copies.ts'
export { JobKeys } from './job-keys.ts'
export { KeeperRepair } from './keeper-repair.ts'
export { permittedNodes, type PermissionPorts, type PrivateJob } from './permitted-nodes.ts'
export { planCustody, type CustodyNodes, type CustodyPlan, type Standing, type Wanted } from './plan.ts'
export { ResultKeeper, type Remainder, type ShedOptions } from './result-keeper.ts'
export { ResultRegistrar, type RegisteredJob } from './result-registrar.ts'
export { ResultRepair } from './result-repair.ts'
export {
  awaitsFetch,
  EXPIRY_NOTICE_MS,
  hasUnfetchedResults,
  resultStatusOf,
  type ResultStatus,
} from './result-status.ts'
