export { chunkRanges, DirtyData, overlay, type ChunkEdits } from './dirty-data.ts'
export { FileHandle } from './file-handle.ts'
export { FileHandles, type OpenOptions, type PartOptions } from './file-handles.ts'
export { lockFile, RENEW_MS } from './file-locks.ts'
export {
  AMPLE_BYTES,
  mountCall,
  TREE_IDS_COUNT,
  UPLOADED_COUNT_MAX,
  type MountCall,
  type MountedVolume,
  type UploadedChunk,
} from './mount-calls.ts'
