export {
  authorizeNode,
  collectGarbage,
  createVolume,
  dissolveCatalog,
  makeScheduledSnapshot,
  removeVolume,
  restoreQuorum,
  setGroup,
  setGoal,
  growVolume,
  reclaimSpace,
  setPolicy,
} from './volume-commands.ts'
export { createEntry, linkEntry, makeDirectory, removeEntry, renameEntry } from './tree-commands.ts'
export { setAccess, setAttributes, setMetadata } from './metadata-commands.ts'
export { addToDraft, amendFile, copyFile, requireReplaceable, stageExtents, writeFile } from './content-commands.ts'
export { writeFiles } from './parcel-command.ts'
export { openSmallFiles } from './small-files-query.ts'
export { addCopy, clearMaintenanceFlag, dropCopy } from './replica-commands.ts'
export { acquireLock, lockHolderOf, rangeOf } from './lock-commands.ts'
export { answerPathQuery, issueCapability, listStoredObjects, readBlock } from './queries.ts'
export { beginMerge, locateInode, mergeEntries } from './merge-command.ts'
export { addConflict, admitResolution, resolveConflict } from './conflict-commands.ts'
export { listConflicts, openConflictsOf, type OpenConflict } from './conflict-queries.ts'
export { describeInode, describeVolume, entryReplyWithDeadlines } from './replies.ts'
export { CatalogState, type CatalogHost, type CommandOf } from './state.ts'
export { admitHeir, pendingHeirs, setHeir, type HeirChange } from './heir-commands.ts'
export { admitDeleteKey, deleteKey, putKey } from './key-commands.ts'
export { requireVersion } from './key-paths.ts'
export { answerKeyQuery } from './key-queries.ts'
export { abortMultipart, putPart, rowKey, startMultipart } from './multipart-commands.ts'
export { mountKeyOf, placesOf, recallDelegations, requireUndelegated } from './delegations.ts'
export { admitMountBatch, applyMountBatch } from './mount-commands.ts'
export { expireMountLeases } from './mount-leases.ts'
export { answerMountQuery, requireMountedVolume } from './mount-queries.ts'
export { answerHistoryQuery } from './history-queries.ts'
export { purgeTrash, undelete } from './undelete-command.ts'
export { archiveFiles, requireArchiveNode, unarchiveChunks } from './archive-commands.ts'
export { listForArchive, readArchiveBlock } from './archive-queries.ts'
export { requireNoWriter } from './writers.ts'
export {
  admitForTrashed,
  applyToTrashed,
  isForTrashed,
  listTrashedVolumes,
  trashedShareOf,
  trashedState,
  trashVolume,
} from './trashed-volumes.ts'
