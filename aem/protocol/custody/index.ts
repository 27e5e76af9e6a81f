export { candidatesFor, standingOf, type StandingPorts } from './candidates.ts'
export { permittedNodes, type PermissionPorts, type PrivateJob } from './permitted-nodes.ts'
export { planCustody, type CustodyNodes, type CustodyPlan, type Standing, type Wanted } from './plan.ts'
