export { objectHash } from './object-hash.ts'
export type { ObjectStore, StoreOptions, StoreUsage } from '../protocol/index.ts'
export { openStore } from './open-store.ts'
export { Disks, DISKS_COUNT_MAX, listExternalDisks } from './disks.ts'
