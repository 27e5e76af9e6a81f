export { BLOCK_BYTES_MAX, BLOCK_PARTS_MAX, BlockEncoder, EMPTY_BLOCK, readBlocks, type Block } from './blocks.ts'
export { ByteReader, collect } from './byte-reader.ts'
export { decompressZstd, isZstd } from './zstd.ts'
export { toWebStream } from './web-stream.ts'
