import type { AuditTable, RouteAudit } from '../../../overlay/index.ts'

/** For reads, and for the steps of a submission or a session. */
const STEP: RouteAudit = { when: 'refused' }

/** The job routes that do not appear in the audit log under their signed action. */
export const JOB_AUDIT: AuditTable = {
  'DELETE /avoided/{node}': { action: 'node.forgive' },
  'POST /isolation': { action: 'node.isolation', fields: 'all' },
  'POST /size': { action: 'job.resize' },
  'POST /why': STEP,
  'POST /folders/missing': STEP,
  'POST /folders/chunks': STEP,
  'POST /folders/replicate': STEP,
  'POST /jobs/{id}/checkpoints/{checkpoint}/{index}': { ...STEP, action: 'job.read' },
  'POST /units/{unitId}/sandbox/{name}': { ...STEP, action: 'job.read' },
  'POST /jobs/{id}/results/list': STEP,
  'POST /jobs/{id}/results/files': STEP,
  'POST /jobs/{id}/results/file': STEP,
  'POST /jobs/{id}/results/backup': STEP,
  'POST /jobs/{id}/units/{index}/sessions/{session}': STEP,
  'POST /units/{unitId}/sessions/{session}': STEP,
}
