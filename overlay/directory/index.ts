export {
  CONTROLLERS_COUNT_MAX,
  JOB_RECORD_BYTES_MAX,
  compareJobRecords,
  parseJobRecord,
  signJobRecord,
} from './job-record.ts'
export type { JobRecordFields, SignedJobRecord } from './job-record.ts'
export { PAGE_RECORDS_COUNT_MAX, SHARDS_COUNT, applicationsWire, shardKey, shardOf } from './application-messages.ts'
export type { ApplicationReply, ApplicationRequest } from './application-messages.ts'
export { ANY_OWNER, ambiguousOwnerError } from './application-owner.ts'
export { SHARD_REPLICA_COUNT } from './application-ports.ts'
export type { ApplicationPorts, Providers } from './application-ports.ts'
export { PUBLICATIONS_COUNT_MAX } from './application-publisher.ts'
export {
  APPLICATION_NAME_CHARS_MAX,
  APPLICATION_NAME_PATTERN,
  APPLICATION_TTL_MS_DEFAULT,
  APPLICATION_TTL_MS_MAX,
  APPLICATION_TTL_MS_MIN,
  ENDPOINTS_COUNT_MAX,
  ENDPOINT_CHARS_MAX,
  INSTANCE_CHARS_MAX,
  INSTANCE_DEFAULT,
  OWNER_CHARS_MAX,
  PUBLISH_ACTION,
  UNPUBLISH_ACTION,
  applicationName,
  checkApplicationRecord,
  checkPublication,
  identityOf,
  isWithdrawal,
  ownerOf,
  claimedOwnerOf,
  SERVICE_OWNER_ATTRIBUTE,
  publicationBody,
  queriedAttributes,
  signApplicationRecord,
  signedApplicationRecord,
  recordBytesMax,
} from './application-record.ts'
export type {
  ApplicationRecordFields,
  MemberStatement,
  PublicationFields,
  RecordVerifier,
  SignedApplicationRecord,
} from './application-record.ts'
export { ApplicationStore } from './application-store.ts'
export type { ApplicationStoreLimits } from './application-store.ts'
export { Applications } from './applications.ts'
export { parseTunnelRequest, tunnelTargets } from './tunnel-request.ts'
export type { TunnelRequest, TunnelTarget } from './tunnel-request.ts'
