export { HttpClient, withLogin, type HttpClientOptions } from './client.ts'
export {
  asDownloadError,
  download,
  RETRY_OPTIONS,
  type DownloadEvent,
  type Get,
  type RetryOptions,
} from './download.ts'
export { DownloadError, type HttpResponse } from './response.ts'
export { bytesOfAddress, covers, parseAddressRange } from './address-range.ts'
export {
  closedEndpoints,
  describeClosed,
  isLocalEndpoint,
  isPrivateEndpoint,
  localScopeOf,
  privateRanges,
} from './local-address.ts'
export { learnNat64Prefixes } from './nat64.ts'
export { bodyOf, boundedJson, boundedLines, boundedText } from './bounded-body.ts'
export {
  closeNow,
  isLoopback,
  listenAt,
  originOf,
  portOf,
  readTlsIdentity,
  requireEncrypted,
  type Endpoint,
} from './listener.ts'
export { lineStream } from './line-stream.ts'
export { chunksOf, DisposingResponse } from './bulk.ts'
export { contentRangeOf, rangeOf, type ByteRange } from './byte-range.ts'
export {
  effectiveRange,
  failedPrecondition,
  isNotModified,
  writePreconditionsOf,
  type HeaderOf,
  type Validators,
} from './preconditions.ts'
export { isOwnUser, mayUseForwardedPort, socketOwner } from './socket-owner.ts'
export { FAR_ADDRESSES, isHostOnly, UPLINK_RULES } from './host-only.ts'
