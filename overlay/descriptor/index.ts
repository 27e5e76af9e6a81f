export { DescriptorChecker, VERIFIED_COUNT_MAX } from './checker.ts'
export { descriptorsIn, plainColumns, type Column, type Columns, type NoteBytes } from './column.ts'
export {
  ADDRESS_CHARS_MAX,
  ADDRESS_COUNT_MAX,
  checkDescriptor,
  DESCRIPTOR_CLOCK_TOLERANCE_MS,
  DESCRIPTOR_BYTES_MAX,
  DESCRIPTOR_TTL_MS,
  isNewer,
  isAuthentic,
  mintDescriptor,
  readAddresses,
  readDescriptor,
  timeFault,
  type Descriptor,
  type DescriptorFault,
} from './descriptor.ts'
export { derivedFrom, derivedWord, hashOf, isSameNode, keyOf, peerKey, versionHash } from './cached.ts'
export { DescriptorOwner } from './owner.ts'
