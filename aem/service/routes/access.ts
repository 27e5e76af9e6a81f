import { LOCAL, LOCAL_OR_PEER, type AccessTable, type RouteAccess } from '../../../overlay/index.ts'
import { JOB_ACTIONS, signedNameOf, type JobAction } from '../../protocol/index.ts'

/** For what everyone in the grid may see. */
const OPEN: RouteAccess = { callers: LOCAL_OR_PEER }
/** For traffic between nodes. The route checks that the node has a part in the job. */
const NODES: RouteAccess = { callers: ['peer'] }
const signed = (action: string): RouteAccess => ({ callers: LOCAL_OR_PEER, signed: action })

/** Access rules for the job routes. A route that is missing here is denied. */
export const JOB_ACCESS: AccessTable = {
  'POST /jobs': signed('job.submit'),
  'POST /copies': { ...NODES, signed: 'job.submit' },
  ...Object.fromEntries(
    (Object.keys(JOB_ACTIONS) as JobAction[]).map((action) => [
      `POST /jobs/{id}/${action}`,
      signed(signedNameOf(action)),
    ]),
  ),
  'GET /jobs': OPEN,
  'GET /jobs/{id}': OPEN,
  'GET /jobs/{id}/events': OPEN,
  'GET /jobs/{id}/description': signed('job.read'),
  'GET /jobs/{id}/inputs/{name}': signed('job.read'),
  'POST /jobs/{id}/notifications': NODES,
  'GET /processes/{pid}': { callers: ['owner'] },

  // Folders
  'POST /folders/missing': signed('job.send-folder'),
  'POST /folders/chunks': signed('job.send-folder'),
  'POST /folders/replicate': signed('job.send-folder'),
  'GET /folders/shared': { callers: LOCAL },
  'POST /jobs/{id}/folder': NODES,

  // Scheduling, load and usage
  'GET /jobs/{id}/why': signed('job.read'),
  'POST /why': { callers: LOCAL },
  'GET /offers': { callers: LOCAL },
  'GET /limits': OPEN,
  'GET /isolation': { callers: ['owner'] },
  'POST /isolation': { callers: ['owner'], console: false },
  'GET /avoided': OPEN,
  'DELETE /avoided/{node}': { callers: ['owner', 'peer'] },
  'GET /room': OPEN,
  'GET /top': OPEN,
  'GET /top/nodes/{node}': { callers: LOCAL },
  'GET /top/stream': OPEN,
  'GET /usage': OPEN,
  'GET /usage/records': OPEN,

  // Inside a job
  'POST /events': { callers: ['job'] },
  'GET /events': { callers: ['job'] },
  'POST /metrics': { callers: ['job'] },
  'POST /size': { callers: ['job'] },

  // Tasks, staging and checkpoints
  'POST /units/{unitId}/steps': NODES,
  'POST /units/{unitId}/submitter-reads': { ...NODES, signed: 'job.submit' },
  'POST /units/{unitId}/submitter-writes': { ...NODES, signed: 'job.submit' },
  'PUT /submitter-files/{permit}': NODES,
  'POST /jobs/{id}/checkpoints': NODES,
  'GET /jobs/{id}/checkpoints/{checkpoint}/{index}': NODES,
  'POST /jobs/{id}/checkpoints/{checkpoint}/{index}': signed('job.submit'),
  'GET /units/{unitId}/checkpoints/{checkpoint}': NODES,
  'POST /units/{unitId}/sandbox/{name}': signed('job.submit'),

  // Results
  'GET /jobs/{id}/results': OPEN,
  'POST /jobs/{id}/results/list': signed('job.read'),
  'POST /jobs/{id}/results/files': signed('job.read'),
  'POST /jobs/{id}/results/file': signed('job.read'),
  'POST /jobs/{id}/results/backup': OPEN,
  'POST /result-backups': NODES,
  'GET /result-backups/{id}': OPEN,
  'GET /units/{unitId}/backup/output': signed('job.read'),

  // Units
  'GET /jobs/{id}/units/{index}/output': signed('job.read'),
  'GET /jobs/{id}/units/{index}/files': signed('job.read'),
  'GET /jobs/{id}/units/{index}/files/{name}': signed('job.read'),
  'GET /units/{unitId}/wait': signed('job.read'),
  'GET /units/{unitId}/output': signed('job.read'),
  'GET /units/{unitId}/files': signed('job.read'),
  'GET /units/{unitId}/files/{name}': signed('job.read'),
  'POST /jobs/{id}/units/{index}/sessions': signed('job.exec'),
  'POST /units/{unitId}/sessions': signed('job.exec'),
  // The session's random id is the credential.
  'POST /jobs/{id}/units/{index}/sessions/{session}': OPEN,
  'POST /units/{unitId}/sessions/{session}': OPEN,
}
