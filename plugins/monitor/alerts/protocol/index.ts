export { Alerting, storedStateShape, type StoredState } from './alerting.ts'
export { BUILT_IN_RULES, RULE_DEFAULTS, ruleIdOf } from './built-in.ts'
export {
  CHANGE_ACTION,
  DAY_MS,
  DURATION_MS_MAX,
  RULE_NAME,
  signedChangeShape,
  TEST_ACTION,
  type Change,
  type RuleDefinition,
  type SignedChange,
  type SubjectKind,
  type Target,
} from './changes.ts'
export { Condition, CONDITION_STEPS_MAX, valueOf } from './condition.ts'
export { alertKey, alertsWire, isFinished, keyOf, type Alert, type Delivery, type Entry } from './entries.ts'
export { isFiring, QUEUED } from './evaluator.ts'
export { MEMBER_CHANGES_COUNT_MAX } from './ledger.ts'
export { channelsOf, type Machine } from './machines.ts'
export { denialOf } from './permissions.ts'
export { CHANNELS_ATTRIBUTE, type AlertPorts, type Authority, type LedVolume, type Outcome } from './ports.ts'
export type { Recipient, Rule } from './settings.ts'
export { searchesOf } from './searches.ts'
