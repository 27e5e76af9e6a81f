export { readMetadata, writeAccess, writeMetadata } from './metadata.ts'
export { routes, treeRoutes } from './routes.ts'
export type { FileMetadata, Subtree, SubtreeEntry, WrittenFiles } from './schemas.ts'
