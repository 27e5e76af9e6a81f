import { asRoostError } from '../../../overlay/index.ts'

/** How long to retry a step of a submission while the leader of this node's job log changes. */
export const LEADER_WAIT_MS_MAX = 60_000
export const LEADER_RETRY_MS = 250

const CODES: ReadonlySet<string> = new Set([
  'CONTROLLER_SUPERSEDED',
  'PEER_UNREACHABLE',
  'CONNECTION_LOST',
  'CALL_TIMEOUT',
  'CANCELLED',
])

/** Returns whether an error indicates a replaced, dead or unresponsive leader. */
export function indicatesLeaderChange(thrown: unknown): boolean {
  const { code, certain } = asRoostError(thrown)
  return CODES.has(code) || (code === 'GROUP_UNREACHABLE' && !certain)
}
