export {
  pathOf,
  splitPath,
  type Branch,
  type BranchEntry,
  type Change,
  type Contents,
  type History,
  type MergeConflict,
  type Trees,
} from './branch.ts'
export { branchEntry, branchOf, type CatalogBranch, type FileState } from './catalog-branch.ts'
export { conflictName } from './conflict-names.ts'
export { mergeBranch, type MergeReport } from './merge.ts'
export { recordConflict, type MergeTarget } from './live-volume.ts'
export { asPrivate } from './metadata.ts'
export { mergeRecordsShape, type MergeRecords } from './merge-records.ts'
export { SetAsideMerges } from './set-aside-merges.ts'
