import type { AuditTable, RouteAudit } from '../../overlay/index.ts'
import { FILE_ACCESS } from './access.ts'

const READ: RouteAudit = { action: 'fs.read', when: 'refused' }
/** Catalog replicas record each change, so the member's daemon only adds the command that made them. */
const CHANGE: RouteAudit = { action: 'fs.request', when: 'command' }

/** How the file routes appear in the audit log. */
export const FILE_AUDIT: AuditTable = {
  ...Object.fromEntries(Object.keys(FILE_ACCESS).map((key) => [key, key.startsWith('GET ') ? READ : CHANGE])),
  'POST /volumes/{volume}/contents': READ,
  'POST /volumes/{volume}/deliveries': READ,
  'POST /volumes/{volume}/urls': { action: 'fs.url' },
  'PUT /s3': { action: 'fs.s3.serve' },
  'DELETE /s3': { action: 'fs.s3.stop' },
  'POST /s3/keys': { action: 'fs.s3.key' },
  'DELETE /s3/keys/{key}': { action: 'fs.s3.revoke' },
  'POST /transfers': { action: 'fs.transfer' },
  'DELETE /transfers/{transfer}': { action: 'fs.transfer.cancel' },
}
