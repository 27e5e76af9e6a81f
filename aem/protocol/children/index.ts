export { childBodyOf, childGrantsOf } from './child-body.ts'
export { countersign, isOwnMachine, withCountersignatures, type ChainPorts } from './countersignature.ts'
export { CHILD_ACTIONS, GRANT_ACTION, grantBodyOf, jobsReadBy } from './grant.ts'
