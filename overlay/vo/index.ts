export {
  AUTHORITY_MS,
  CERTIFICATE_BYTES_MAX,
  CERTIFICATE_MS,
  CLOCK_TOLERANCE_MS,
  renewAtMs,
  roleUri,
} from './certificate.ts'
export type { Role } from './certificate.ts'
export {
  GRANTED_PATHS,
  grantedPathsShape,
  grantEndShape,
  grantIdShape,
  temporaryPrefixOf,
  verifyVolumeGrant,
  VOLUME_GRANT_ACTION,
  VOLUME_GRANT_MS,
  keyedVolumeGrantShape,
  volumeGrantOf,
  volumeGrantShape,
} from './volume-grant.ts'
export type {
  GrantedPath,
  GrantEnd,
  GrantRenewer,
  GrantScope,
  GrantUse,
  KeyedVolumeGrant,
  VolumeGrant,
} from './volume-grant.ts'
export {
  joinApplicationFields,
  POSSESSION_CONTEXT,
  parseJoinRequest,
  parsePresented,
  possession,
  presentedCertificatesShape,
} from './messages.ts'
export type { JoinApplication, JoinRequest, Presented, UserRequest } from './messages.ts'
export { NAME_CHARS_MAX, isMemberName, isVoName } from './names.ts'
export { nodePolicyWire } from './node-policy-wire.ts'
export { isPolicyDenial, NO_TIME_LIMIT_SECONDS, pinnedNamesShape, POLICY_CHARS_MAX, policyDenied } from './policy.ts'
export type { PlacementPolicy, Policy, PolicyDecision, PolicyNode, PolicyRequest } from './policy.ts'
export {
  NONCE_BYTES,
  NonceCache,
  STATEMENT_AGE_MS_MAX,
  STATEMENT_AHEAD_MS_MAX,
  STATEMENT_CONTEXT,
  parseSignedStatement,
  signStatement,
  statementToSign,
} from './statement.ts'
export {
  TICKET_CHARS_MAX,
  TICKET_MS_DEFAULT,
  TICKET_MS_MAX,
  TICKET_PREFIX,
  TICKET_SECRET_BYTES,
  formatTicket,
  parseTicket,
  ticketPeer,
  TICKET_DEPUTIES_MAX,
  type TicketContact,
} from './ticket.ts'
export type { Ticket } from './ticket.ts'
export { loadMemberNames, memberNames, mentionsKey, resolveMemberId, type MemberNames } from './member-names.ts'
export { fromBase64url, toBase64url } from './base64url.ts'
export { exactBytes, nodeNameShape } from './shapes.ts'
export { isOwner } from './caller.ts'
export {
  LOCAL,
  LOCAL_OR_PEER,
  requireScope,
  TOKEN_PREFIX,
  TOKEN_SCOPES,
  type AccessTable,
  type CallerKind,
  type RouteAccess,
  type TokenScope,
} from './route-access.ts'
export {
  GUEST_ACTION,
  GUEST_HEADER,
  guestBodyShape,
  HELLO_CONTEXT,
  sharedDaemonHelloShape,
  type SharedDaemonHello,
} from './guest.ts'
export { QUOTA_LIMITS_MAX, QUOTA_PERIODS, QUOTA_RESOURCES, quotaLimitsShape } from './quota-limits.ts'
export type { QuotaLimits, QuotaPeriod, QuotaResource } from './quota-limits.ts'
export { MAIL_ADDRESS } from './mail-address.ts'
export { Instance, InstanceRegistry, instanceWire } from './instances.ts'
export {
  ACCESS_LIST_BOUNDS,
  accessEntryOf,
  accessListShape,
  accessNames,
  EVERYONE,
  granteeOf,
  grantsAccess,
  resolveAccessList,
  type AccessList,
} from './access-list.ts'
export {
  QUEUE_EXPRESSION_CHARS_MAX,
  queueSettingsShape,
  requireQueue,
  type NamedQueue,
  type QueueSettings,
} from './queues.ts'
