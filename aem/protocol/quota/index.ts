export { chargedAccounts, claimOfUnit, quotaShortageOf, requireWithinQuota } from './claims.ts'
export { GrantChannel, type GrantHolder } from './grant-channel.ts'
export { QuotaGate } from './quota-gate.ts'
export { SlotGrant } from './slot-grant.ts'
