export { PARCELLED_BYTES_MAX, PARCELLED_COUNT_MAX } from './parcel.ts'
export {
  CAPABILITY_MS,
  capabilityShape,
  checkCapability,
  CLOCKS_APART_MS,
  denied,
  signCapability,
  type Capability,
} from './capability.ts'
export * from './catalog/index.ts'
export * from './data/index.ts'
export { fileRouteOf } from './file-route.ts'
export * from './handles/index.ts'
export * from './merge/index.ts'
export {
  acknowledge,
  checkObjectName,
  COMPARE_CURSOR,
  isAcknowledged,
  OBJECT_BYTES_MAX,
  parseAcknowledgement,
  ENCRYPTION_OVERHEAD_BYTES,
  SMALL_OBJECT_BYTES_MAX,
  STORED_BYTES_MAX,
  volumeNameOf,
  type Acknowledgement,
  type ObjectName,
  type VolumeId,
} from './objects.ts'
export * from './offline/index.ts'
export { rankStores, type StoreOffer } from './placement.ts'
export { runConcurrently } from './concurrency/index.ts'
export { HardLinks } from './hard-links.ts'
