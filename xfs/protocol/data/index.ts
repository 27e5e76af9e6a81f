export { Capabilities } from './capabilities.ts'
export { RepairLoop } from './repair-loop.ts'
export { Collector } from './collector.ts'
export { Copies } from './copies.ts'
export type { DataHost } from './data-host.ts'
export { LinkedAbort } from './linked-abort.ts'
export { FileReader, type FileReaderDependencies, type OpenFile } from './file-reader.ts'
export {
  abandon,
  FileWriter,
  attestedOf,
  type StoredObject,
  type ObjectUpload,
  type WriteOptions,
} from './file-writer.ts'
export { GridObjects } from './grid-objects.ts'
export { DRAINING_ATTRIBUTE } from './draining.ts'
export { Losses } from './losses.ts'
export type { GetOptions, Allocate, ObjectStore, StoreOptions, StorePutOptions, StoreUsage } from './object-store.ts'
export type { AskObjects, CheckCapability, ObjectRequest, Objects, TransferOptions } from './objects.ts'
export { fetchFromAny } from './objects.ts'
export { LocalObjects } from './local-objects.ts'
export { Reclaimer } from './reclaimer.ts'
export { Repair } from './repair.ts'
export type { ChunkCipher, Cipher } from './cipher.ts'
export { FREE_SPACE_ATTRIBUTE, Stores } from './stores.ts'
export { VolumeSession, type Member } from './volume-session.ts'
export { VOLUMES_KIND } from './volume-client.ts'
export type { CatalogClient, OfflineRouter, Volume, VolumeInfo, ReplyOf } from './volume-client.ts'
export { substitute } from './uploads.ts'
export { Volumes, type VolumePolicy } from './volumes.ts'
export { advertiseLeaderless, describeDownNodes, lacksServer, nodeName } from './availability.ts'
export { CatalogInspector } from './catalog-inspector.ts'
export { UNREGISTERED_MS_MAX } from './file-writer.ts'
export { listTrash, purgeTrash, type Purged, undelete, type Undeleted, type UndeleteRequest } from './undelete.ts'
export { Dissolver, type DissolverOptions } from './dissolver.ts'
export { Witnesses } from './witnesses.ts'
export { measureStore, type StoreSpace } from './store-space.ts'
export { earlierVersions } from './catalog-files.ts'
