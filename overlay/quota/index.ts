export { quotaPeriodAt } from './core-time.ts'
export { LedgerHost, LEDGER_REPLICA_ATTRIBUTE, QUOTAS_ATTRIBUTE } from './ledger-host.ts'
export { ACCOUNTS_COUNT_MAX, GRANT_MS, LAST_SLICE_MS, QUOTA_SCALES, STORAGE_WANTS_MAX } from './messages.ts'
export type {
  AccountUse,
  ComputeClaim,
  ComputeGrant,
  ComputeRelease,
  LedgerReplyOf,
  QuotaAccount,
  QuotaShortage,
} from './messages.ts'
export { LEDGER_UNAVAILABLE, Quotas } from './quotas.ts'
export { QuotaRules, type QuotaRoster } from './rules.ts'
export { quotaAmountText } from './text.ts'
export { LEDGER_KIND } from './messages.ts'
export { withFullLimit } from './waiting-jobs.ts'
