import { LOCAL, LOCAL_OR_PEER, type AccessTable, type RouteAccess } from '../../overlay/index.ts'
import { USE_ACTION } from '../protocol/index.ts'

/** For what everyone in the grid may see or start. */
const OPEN: RouteAccess = { callers: LOCAL_OR_PEER }
/** For what is done as a member. Only the daemon's user may omit the signature. */
const AS_MEMBER: RouteAccess = { callers: LOCAL_OR_PEER, signed: USE_ACTION }
/** A job acts as its owner, in the volumes that it lists in `volumes`. */
const AS_MEMBER_OR_JOB: RouteAccess = { ...AS_MEMBER, callers: [...LOCAL_OR_PEER, 'job'] }

/** Access rules for the file routes. A route that is missing here is denied. */
export const FILE_ACCESS: AccessTable = {
  'GET /files/{volume}/{path}': AS_MEMBER_OR_JOB,
  'PUT /files/{volume}/{path}': AS_MEMBER_OR_JOB,
  'PATCH /files/{volume}/{path}': AS_MEMBER_OR_JOB,
  'POST /files/{volume}/{path}': AS_MEMBER_OR_JOB,
  'DELETE /files/{volume}/{path}': AS_MEMBER_OR_JOB,

  // Volumes and entries
  'GET /volumes': OPEN,
  'POST /volumes': AS_MEMBER,
  'POST /volumes/{volume}/catalog': { callers: ['peer'], signed: USE_ACTION },
  'GET /volumes/{volume}/catalog': OPEN,
  'GET /volumes/{volume}': OPEN,
  'GET /volumes/{volume}/health': OPEN,
  'GET /stores': OPEN,
  'GET /volumes/{volume}/entry': AS_MEMBER_OR_JOB,
  'GET /volumes/{volume}/entries': AS_MEMBER_OR_JOB,
  'GET /volumes/{volume}/names': AS_MEMBER_OR_JOB,
  'GET /volumes/{volume}/found': AS_MEMBER_OR_JOB,
  'GET /volumes/{volume}/subtree': AS_MEMBER,
  'GET /volumes/{volume}/metadata': AS_MEMBER,
  'PUT /volumes/{volume}/metadata': AS_MEMBER,
  'GET /volumes/{volume}/where': AS_MEMBER,
  'GET /volumes/{volume}/writable': AS_MEMBER_OR_JOB,
  'POST /volumes/{volume}/contents': AS_MEMBER,
  'POST /volumes/{volume}/deliveries': AS_MEMBER,
  'POST /volumes/{volume}/batches': AS_MEMBER_OR_JOB,
  'POST /volumes/{volume}/changes': AS_MEMBER_OR_JOB,

  // Physical names and URLs
  'GET /volumes/{volume}/objects/{store}/{hash}': AS_MEMBER,
  'POST /volumes/{volume}/urls': AS_MEMBER,

  // Groups
  'GET /volumes/{volume}/groups': OPEN,
  'GET /volumes/{volume}/groups/{name}': OPEN,
  'PATCH /volumes/{volume}/groups/{name}': AS_MEMBER,

  // Mounts
  'POST /volumes/{volume}/mount/calls': { callers: LOCAL, signed: USE_ACTION, console: false },
  'POST /volumes/{volume}/mount/chunks': { callers: LOCAL, signed: USE_ACTION, console: false },

  // Locks
  'POST /volumes/{volume}/locks': AS_MEMBER,
  'GET /volumes/{volume}/locks': AS_MEMBER,
  'PUT /volumes/{volume}/locks/{inode}/{handle}': AS_MEMBER,
  'DELETE /volumes/{volume}/locks/{inode}/{handle}': AS_MEMBER,

  // Snapshots
  'GET /volumes/{volume}/snapshots': OPEN,
  'POST /volumes/{volume}/snapshots': AS_MEMBER,
  'DELETE /volumes/{volume}/snapshots/{name}': AS_MEMBER,

  // Maintenance
  'PATCH /volumes/{volume}': AS_MEMBER,
  'DELETE /volumes/{volume}': AS_MEMBER,
  'POST /volumes/{volume}/tend': OPEN,
  'POST /volumes/{volume}/rebalance': AS_MEMBER,
  'POST /volumes/{volume}/revocations': AS_MEMBER,
  'POST /volumes/{volume}/replicas': AS_MEMBER,
  'POST /scrub': OPEN,
  'POST /stores/{store}/scrub': OPEN,

  // Transfers. A guest sees only their own, and can copy only between volumes.
  'POST /transfers': { callers: LOCAL, signed: USE_ACTION, console: false },
  'GET /transfers': { callers: LOCAL },
  'GET /transfers/{transfer}': { callers: LOCAL },
  'DELETE /transfers/{transfer}': { callers: LOCAL },

  // The S3 gateway. A guest sees and revokes only their own keys.
  'GET /s3': { callers: LOCAL },
  'PUT /s3': { callers: ['owner'], console: false },
  'DELETE /s3': { callers: ['owner'], console: false },
  'POST /s3/keys': { callers: LOCAL, role: 'member', console: false },
  'DELETE /s3/keys/{key}': { callers: LOCAL, console: false },

  // Objects. Reads and writes need a capability from the volume's catalog.
  'POST /objects/invitation': { callers: ['peer'] },
  'GET /objects/{volume}/{hash}': { callers: ['owner', 'peer'] },
  'PUT /objects/{volume}/{hash}': { callers: ['owner', 'peer'] },
}
