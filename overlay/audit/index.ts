export { AuditLog, type UnansweredNode } from './audit-log.ts'
export { CHAIN_NAME, partsOfChain } from './batch.ts'
export { auditCommandText, mergeForwarded } from './display.ts'
export { AUDIT_ACTION, auditWire } from './messages.ts'
export type { AuditDisk, AuditLimits, AuditReader, AuditSegment } from './ports.ts'
export { auditActionText, AUDIT_COUNT_MAX, AUDIT_TEXT_CHARS_MAX, auditQueryShape, isRefusal } from './record.ts'
export type { Audit, AuditEntry, AuditEvent, AuditQuery } from './record.ts'
export { clipAuditText, type RequestEvent } from './recorder.ts'
export {
  asciiJson,
  AUDIT_ARGS_CHARS_MAX,
  COMMAND_HEADER,
  CONSOLE_HEADER,
  SINGLE_COPY_HEADER,
  redactTickets,
  type AuditTable,
  type RouteAudit,
} from './routes.ts'
