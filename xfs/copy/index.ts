export type { Change, CopyRules } from './copy-rules.ts'
export { Failures } from './failures.ts'
export { compileFilter, type FilterRule } from './filter.ts'
export {
  adaptedTo,
  expectedMode,
  initialMode,
  inPlaceOf,
  metadataChanges,
  staysReadable,
  type Described,
  type MetadataRules,
} from './metadata.ts'
export { displayName, requireUtf8 } from './raw-names.ts'
export { overwriteFile, replaceEntry, unlock } from './replace.ts'
export { findJournals, moveJournalAside } from './stale-journals.ts'
export { relativeBelow, temporaryBeside, type FileCopier, type Placement, type Tree, type TreeEntry } from './tree.ts'
export { TreeCopy } from './tree-copy.ts'
