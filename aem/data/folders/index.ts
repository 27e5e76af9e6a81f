export {
  CHUNK_BYTES,
  CONTENT_DEFINED_BYTES_MAX,
  cutChunks,
  needsSizes,
  UNCUT_BYTES_MAX,
  type Chunking,
} from './chunking.ts'
export { decodePath, diskPath, listNames, parentOf, PROVENANCE_NAME, readTarget } from './file-names.ts'
export {
  chunkingOf,
  chunksOf,
  contentIdOf,
  contentOf,
  decodeManifest,
  decodeRoot,
  encodeManifest,
  ENTRIES_COUNT_MAX,
  isContent,
  isSha256,
  knowsPage,
  positionsIn,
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
export { pastTimesFor, TIME_STEP_MS } from './future-times.ts'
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
