export { FolderService } from './folder-service.ts'
export { packChunks, readChunkMessage } from './chunk-message.ts'
export { FolderFetcher } from './fetcher.ts'
export { CHAIN_FORMAT, formsChains, READ_COUNT_MAX, SnapshotRelay, type WantedChunks } from './relay.ts'
