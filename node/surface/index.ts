export type { AuditReport, AuditSearch, AuditSurface, AuditVerification } from './audit-routes.ts'
export { audited, currentRequest, fieldsText } from './audited-request.ts'
export { type ApplicationSurface } from './application-routes.ts'
export type {
  ApplicationReport,
  FindApplicationsReply,
  FindApplicationsRequest,
  PublishRequest,
  TunnelLine,
} from './application-schemas.ts'
export { coreRoutes, refuseInvalid, type Core } from './core-routes.ts'
export type {
  DoctorReply,
  FindLine,
  FindReply,
  FindRequest,
  FoundNode,
  Invite,
  LabelsRequest,
  MaintenanceRequest,
  MaintenanceWindows,
  NetCheck,
  NodeReport,
  PolicyReport,
  Status,
} from './core-schemas.ts'
export { errorResponse } from './error-response.ts'
export { gatewayResultSchema, gatewayViewSchema, type GatewaySearch, type GatewayView } from './gateway-routes.ts'
export type { HandoverReport, HandoverRequest } from './handover-routes.ts'
export { httpStatus } from './http-status.ts'
export {
  bearerCaller,
  closeServer,
  listenOnLoopback,
  listenOnSocket,
  nodeListener,
  type NodeListener,
} from './listen.ts'
export { MetricsRegistry } from './metrics.ts'
export {
  createSurface,
  type CoreRoutes,
  REQUEST_BYTES_MAX,
  type PluginRoutes,
  type Surface,
  type SurfaceDependencies,
} from './surface.ts'
export type { OpenTunnel, TunnelEvent } from './tunnel-lines.ts'
export type {
  GroupRequest,
  MembersReport,
  RenameRequest,
  RevokeReport,
  RevokeRequest,
  RoleRequest,
  TicketReport,
  VoSurface,
} from './vo-routes.ts'
export type {
  NodePolicyChange,
  NodePolicyReport,
  PolicyCase,
  PolicyExplanation,
  PolicyQuery,
  PolicySurface,
  PolicyTestReport,
} from './policy-routes.ts'
export { guestSurface } from './guest-surface.ts'
export type {
  CredentialRequest,
  LoginRequest,
  LogoutReport,
  LogoutRequest,
  SessionReport,
  SessionsReport,
  SessionSurface,
  SharingReport,
  StatementDraft,
} from './session-routes.ts'
export type { QuotaChange, QuotaReport, QuotaSurface } from './quota-routes.ts'
