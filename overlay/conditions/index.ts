export {
  combineConditions,
  conditionsIn,
  foundIn,
  isStaticOn,
  NAMES_SHOWN_MAX,
  valuesFor,
  type Condition,
} from './condition.ts'
export { bytesText, listText, numberText, valueText } from './text.ts'
export { extremes, unmetText, type Coverage } from './unmet.ts'
