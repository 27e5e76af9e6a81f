export { applicationRoutes, type ApplicationSurface } from './application-routes.ts'
export type {
  ApplicationReport,
  FindApplicationsReply,
  FindApplicationsRequest,
  PublishRequest,
  TunnelLine,
} from './application-schemas.ts'
export {
  auditRoutes,
  type AuditReport,
  type AuditSearch,
  type AuditSurface,
  type AuditVerification,
} from './audit-routes.ts'
export {
  consoleControlRoutes,
  consoleRoutes,
  type ConsoleIdentity,
  type ConsoleLink,
  type ConsoleLinkRequest,
  type ConsoleListener,
  type ConsoleSurface,
} from './console-routes.ts'
export { coreRoutes, type Core } from './core-routes.ts'
export { CORE_ROUTES, surfaceRoutes } from './table.ts'
export type {
  AvailabilityReport,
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
  NetConnection,
  NetLink,
  NodeReport,
  PolicyOptions,
  PolicyReport,
  Status,
} from './core-schemas.ts'
export {
  gatewayResultSchema,
  gatewayRoutes,
  gatewayViewSchema,
  type GatewaySearch,
  type GatewayView,
} from './gateway-routes.ts'
export { handoverRoutes, type HandoverReport, type HandoverRequest } from './handover-routes.ts'
export { lendingRoutes, type LendingSurface } from './lending-routes.ts'
export {
  watchLineSchema,
  type AttributeSummary,
  type Diagnosis,
  type SearchSurface,
  type SummaryRequest,
  type WatchLine,
} from './search-routes.ts'
export { machineRoutes, type MachineSurface } from './machine-routes.ts'
export {
  machineChangeSchema,
  machineSettingsSchema,
  type MachineChange,
  type MachineDetail,
  type MachineListing,
  type MachineRow,
  type MachineSettings,
  type QueryExplanation,
  type QueryVocabulary,
} from './machine-schemas.ts'
export {
  policyRoutes,
  type NodePolicyChange,
  type NodePolicyReport,
  type PolicyCase,
  type PolicyExplanation,
  type PolicyQuery,
  type PolicySurface,
  type PolicyTestReport,
} from './policy-routes.ts'
export { queueRoutes, type QueueChange, type QueueSurface } from './queue-routes.ts'
export { quotaRoutes, type QuotaChange, type QuotaReport, type QuotaSurface } from './quota-routes.ts'
export {
  sessionRoutes,
  type CredentialRequest,
  type LoginRequest,
  type LogoutReport,
  type LogoutRequest,
  type SessionReport,
  type SessionsReport,
  type SessionSurface,
  type SharingReport,
  type StatementDraft,
} from './session-routes.ts'
export type { OpenTunnel, TunnelEvent } from './tunnel-lines.ts'
export {
  voRoutes,
  type GroupRequest,
  type InvitersRequest,
  type MembersReport,
  type PermissionsReport,
  type RenameRequest,
  type RevokeReport,
  type RevokeRequest,
  type RoleRequest,
  type TicketReport,
  type VoSurface,
} from './vo-routes.ts'
export { glueRoutes } from './glue-routes.ts'
export { doctorReplySchema } from './core-schemas.ts'
export { healthRoutes, type GridDoctorReply } from './health-routes.ts'
export {
  recoveryRoutes,
  type ExportReport,
  type MergesReport,
  type RecoveryReport,
  type RecoverySurface,
  type ReplicasQuery,
  type RetirementReport,
} from './recovery-routes.ts'
export { tokenRoutes, tokenSchema, type ApiToken, type TokenRequest, type TokenSurface } from './token-routes.ts'
export { upgradeRoutes, type UpgradeCheck, type UpgradeReport, type UpgradeSurface } from './upgrade-routes.ts'
