import type { PeerId } from '../env/index.ts'
import { inLogOrder, type Logs } from './logs.ts'
import { logOf, type RosterEntry } from './statement.ts'

/**
 * A node's key has a small log in which it speaks only of itself: whether it is a client, and that it is leaving
 * or has left. None of these grants anything. This takes the place of an appointment in the log's name.
 */
export const AS_NODE = 'node'
/** Enough for about 100 statements. */
export const NODE_LOG_BYTES_MAX = 64 * 1024

/** Returns the node that a statement admits, if any. */
export function admittedBy({ act }: RosterEntry): PeerId | undefined {
  return act?.type === 'found' || act?.type === 'admit' || (act?.type === 'login' && act.nodeProof)
    ? act.node
    : undefined
}

/** Returns the log of the node that a statement admits, if any. */
export function nodeLogsOf(entry: RosterEntry): string[] {
  const node = admittedBy(entry)
  return node === undefined ? [] : [logOf(node, AS_NODE)]
}

/** Applies the logs of `nodes`, and adds their statements to `valid`. A node that is admitted again has not left. */
export function applyNodeLogs(
  logs: Logs,
  nodes: Iterable<{ readonly id: PeerId; isClient?: boolean; isLeaving?: boolean; hasLeft?: boolean }>,
  valid: Set<RosterEntry>,
): void {
  let admissions: Map<PeerId | undefined, RosterEntry[]> | undefined
  for (const node of nodes)
    for (const entry of inLogOrder(logs.read(logOf(node.id, AS_NODE)))) {
      const { act } = entry
      valid.add(entry)
      if (act?.type === 'mode') node.isClient = act.isClient
      if (act?.type !== 'leave' && act?.type !== 'leaving') continue
      admissions ??= Map.groupBy(valid, admittedBy)
      const isCurrent = admissions.get(node.id)?.every(({ id }) => act.admissions.includes(id)) === true
      if (act.type === 'leaving') node.isLeaving = isCurrent
      else if (isCurrent) node.hasLeft = true
    }
}

/** Returns whether a node's log may hold a statement. It accepts unknown kinds, but no act of a member or an admin. */
export function fitsNodeLog({ act }: RosterEntry): boolean {
  return act === undefined || act.type === 'mode' || act.type === 'leaving' || act.type === 'leave'
}
