export type { Attributes, AttributeValue } from './attributes.ts'
export { gpuAttributes, gpuGroupsOf, gpuGroupText, groupGpus, type GpuDevice, type GpuGroup } from './gpus.ts'
export { attributeOf, equalAttributes, withUniqueNames } from './lookup.ts'
export {
  ATTRIBUTE_COUNT_MAX,
  ATTRIBUTE_NAME_CHARS_MAX,
  ATTRIBUTE_SET_COUNT_MAX,
  ATTRIBUTE_TEXT_CHARS_MAX,
  ATTRIBUTES_CHARS_MAX,
  checkAttributes,
  isAttributeName,
  readAttributes,
} from './read.ts'
export { scopeOf } from './scope.ts'
export {
  ATTRIBUTE_ALIASES,
  attributeAlias,
  KNOWN_ATTRIBUTES,
  knownAttribute,
  namesRoundTrip,
  resolvedName,
  ROUND_TRIP_ATTRIBUTE,
} from './table.ts'
export { attributeFromText } from './text.ts'
export { parseDurationMs } from './duration.ts'
export { findUnknownNames, unknownNames, unknownNameText, writtenNames } from './unknown-names.ts'
export { tableColumns } from './sql-columns.ts'
export { parseUserExpression, selectByName, suggestExpression } from './corrections.ts'
export { releaseOf } from './release.ts'
