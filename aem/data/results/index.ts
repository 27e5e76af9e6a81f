export {
  Destination,
  staysInside,
  withSuffix,
  type Decision,
  type DestinationOptions,
  type Placement,
} from './destination.ts'
export { DisplacedFiles, type DisplacedLimits } from './displaced-files.ts'
export { download, type Download, type DownloadOptions } from './download.ts'
export { listForDownload } from './download-listing.ts'
export {
  ENTRIES_COUNT_MAX,
  listLine,
  resultEntry,
  type Base,
  type FileEntry,
  type ListLine,
  type ResultEntry,
  type Selection,
} from './entries.ts'
export { byName, EntryList, jsonPieces, sortEntries, type ResultEntries } from './entry-list.ts'
export { readRange, sha256Of } from './file-io.ts'
export { lockForFetch } from './fetch-lock.ts'
export { FilePrefix } from './file-prefix.ts'
export { encodeFiles, FileDecoder, relayFiles, singleFile, whyUnreadable, type FileReader } from './frames.ts'
export { Journal, uploadOf, type Fetch } from './journal.ts'
export {
  directoryIdentityOf,
  hasLostData,
  identityOf,
  ignoringErrors,
  isEmpty,
  wasSentFrom,
  type JournalRecord,
  type Upload,
} from './journal-file.ts'
export { digestOf, hashStart, isTornCopy, linkDigest, type LocalFile } from './local-file.ts'
export {
  cachesIn,
  elementOf,
  FILES_PER_REQUEST_MAX,
  listResults,
  listWithCaches,
  unitLabel,
  UNITS_PER_REQUEST_MAX,
  type FileRequest,
  type ListedEntry,
  type Listing,
  type ListRequest,
  type ResultSource,
  type ResultUnit,
} from './listing.ts'
export { PagedListing } from './paged-listing.ts'
export { hasBuildFile, touchEdits } from './edits.ts'
export { ResultEviction, type EvictionState } from './result-eviction.ts'
