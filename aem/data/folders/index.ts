export {
  CHUNK_BYTES,
  CONTENT_DEFINED_BYTES_MAX,
  cutChunks,
  needsSizes,
  UNCUT_BYTES_MAX,
  type Chunking,
} from './chunking.ts'
export { diskPath, listNames, parentOf, readTarget } from './file-names.ts'
export {
  chunksOf,
  contentOf,
  decodeManifest,
  decodeRoot,
  encodeManifest,
  ENTRIES_COUNT_MAX,
  isContent,
  isSha256,
  sha256Of,
  sizeOfChunks,
  type Chunk,
  type Content,
  type DecodedManifest,
  type Entry,
  type FileEntry,
  type Manifest,
  type SnapshotPart,
} from './manifest.ts'
export { TimeSlice } from './time-slice.ts'
export {
  BATCH_BYTES_MAX,
  BATCH_COUNT_MAX,
  completeSnapshot,
  MISSING_COUNT_MAX,
  NO_PROGRESS,
  remoteSink,
  SEND_FOLDER_ACTION,
  sendBatches,
  transfer,
  UNASKED_CHUNKS_BYTES_MAX,
  type ChunkSink,
  type Missing,
  type TransferProgress,
} from './transfer.ts'
