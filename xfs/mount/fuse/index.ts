export { openDevice, type KernelCache } from './device.ts'
export { errnoOf, FuseError } from './errno.ts'
export {
  attributesReply,
  directoryEntry,
  entryReply,
  initReply,
  lockReply,
  openReply,
  sizeReply,
  statfsReply,
  xattrReply,
  type Attributes,
} from './replies.ts'
export { TRANSFER_BYTES_MAX, type BodyOf, type Header } from './requests.ts'
export { answer, type Operations } from './server.ts'
