export type { Change, CopyRules } from './copy-rules.ts'
export { Failures } from './failures.ts'
export { compileFilter, type FilterRule } from './filter.ts'
export { groupRightsOf, limitedBy, staysReadable } from './narrowing.ts'
export { displayName, requireUtf8 } from './raw-names.ts'
export {
  inheritAccess,
  initialMode,
  metadataChanges,
  overwriteFile,
  replaceEntry,
  unlock,
  type Described,
} from './replace.ts'
export { findJournals, moveJournalAside } from './stale-journals.ts'
export {
  copiedMode,
  relativeBelow,
  temporaryBeside,
  type FileCopier,
  type Placement,
  type Tree,
  type TreeEntry,
} from './tree.ts'
export { TreeCopy } from './tree-copy.ts'
