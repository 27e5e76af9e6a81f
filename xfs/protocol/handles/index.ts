export { FileHandle } from './file-handle.ts'
export { FileHandles, type OpenOptions, type PartOptions } from './file-handles.ts'
export { lockFile, RENEW_MS } from './file-locks.ts'
export { mountCall, UPLOADED_COUNT_MAX, type MountCall, type MountedVolume, type UploadedChunk } from './mount-calls.ts'
