export { FolderService } from './folder-service.ts'
export { packChunks, readChunkMessage } from './chunk-message.ts'
export { FolderFetcher } from './fetcher.ts'
export { READ_COUNT_MAX, SnapshotRelay, type WantedChunks } from './relay.ts'
export type { InputChunks } from './input-chunks.ts'
export {
  decodeResponse,
  encodePieces,
  HOLDS_HEADER,
  PIECE_BYTES,
  PIECES_TYPE,
  referToInputs,
  type Piece,
  type Reference,
} from './pieces.ts'
export { sendSnapshot } from './replication.ts'
