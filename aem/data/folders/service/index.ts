export { FolderService } from './folder-service.ts'
export { readChunkMessage } from './chunk-message.ts'
export { FolderFetcher } from './fetcher.ts'
