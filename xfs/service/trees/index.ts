export { readMetadata, writeMetadata } from './metadata.ts'
export { routes, treeRoutes } from './routes.ts'
export type { FileMetadata, Readers, Subtree, SubtreeEntry, WrittenFiles } from './schemas.ts'
