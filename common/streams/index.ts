export { ByteReader } from './byte-reader.ts'
export { decompressZstd, isZstd } from './zstd.ts'
