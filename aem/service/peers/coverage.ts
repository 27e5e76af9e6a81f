import type { Groups, Nodes, Trust } from '../../../overlay/contract/index.ts'
import { asRoostError, isAway, isEphemeral, type PeerId } from '../../../overlay/index.ts'
import { describeUnavailableLog, type JobLogStatus } from '../../protocol/index.ts'
import type { JobList } from '../http/index.ts'

/** The part of the grid that is missing from an answer collected from all nodes. */
export type Coverage = Pick<JobList, 'unreached' | 'isDegraded'>
export type UnreachedNode = Coverage['unreached'][number]

export interface GridView {
  readonly self: PeerId
  readonly nodes: Pick<Nodes, 'list' | 'get'>
  readonly groups?: Pick<Groups, 'recovery'>
  readonly trust?: Pick<Trust, 'isNodeRemoved'> | undefined
}

/** Codes that mean an outage. A node that answers with an error, for example because it runs no jobs, is not one. */
const OUTAGE_CODES: ReadonlySet<string | undefined> = new Set(['PEER_UNREACHABLE', 'CALL_TIMEOUT', 'CONNECTION_LOST'])

/** Describes a node whose request failed with `thrown`. */
export function unreachedNode(node: PeerId, thrown: unknown): UnreachedNode {
  const { code, message } = asRoostError(thrown)
  return { node, code, reason: message }
}

/**
 * Adds the nodes that were not asked because they are down to those that `failed`, and names them. A few missing nodes
 * are normal in a grid, so the answer is degraded only if at least half are missing. Nodes that shut down cleanly or
 * are away are listed, but do not count towards that half.
 */
export function nodeCoverage(failed: readonly UnreachedNode[], { nodes, groups, trust }: GridView): Coverage {
  const isMember = (node: PeerId): boolean => !trust?.isNodeRemoved?.(node)
  // An ephemeral node that is off has kept nothing.
  const members = nodes.list().filter((node) => isMember(node.id) && (node.state === 'alive' || !isEphemeral(node)))
  const missing = new Map(failed.filter(({ node }) => isMember(node)).map((entry) => [entry.node, entry]))
  for (const { id, name, state, attributes, protocol } of members)
    if (protocol !== undefined) missing.set(id, { node: id, name, reason: 'it has another version of roost' })
    else if (isAway({ state, attributes })) missing.set(id, { node: id, name, reason: 'it is away' })
    else if (state === 'left') missing.set(id, { node: id, reason: 'it has shut down' })
    else if (state !== 'alive') missing.set(id, { node: id, code: 'PEER_UNREACHABLE', reason: 'it is down' })
  for (const [node, { code }] of missing)
    if (OUTAGE_CODES.has(code) && groups?.recovery?.isGivenUp(node))
      missing.set(node, { node, reason: 'it was lost or removed' })
  const unreached = [...missing.values()].map((entry) => withName(entry, nodes))
  const outageCount = unreached.filter(({ code }) => OUTAGE_CODES.has(code)).length
  const isDegraded =
    outageCount > 0 && 2 * outageCount >= members.filter((node) => node.state !== 'left' && !isAway(node)).length
  return { unreached, ...(isDegraded && { isDegraded }) }
}

/**
 * Returns the coverage of a job list. `reports` maps each node that answered, including this one, to the job logs that
 * it replicates. A log without a controller degrades the list. A missing node whose jobs have failed over is left out.
 */
export function jobCoverage(
  reports: ReadonlyMap<PeerId, readonly JobLogStatus[] | undefined>,
  failed: readonly UnreachedNode[],
  grid: GridView,
): Coverage {
  const coverage = nodeCoverage(failed, grid)
  const unreached = new Map(coverage.unreached.map((entry) => [entry.node, entry]))
  const logs = [...reports.values()].flatMap((statuses) => statuses ?? [])
  const controlled = new Set(logs.filter(({ isControlled }) => isControlled).map(({ home: origin }) => origin))
  // The controller may be a live node that was not asked.
  const mayControlUnseen = (node: PeerId): boolean =>
    !reports.has(node) && grid.nodes.get(node)?.state === 'alive' && unreached.get(node)?.code === undefined
  const unavailable = logs.filter(
    ({ home: origin, replicas, hasLeader }) =>
      !controlled.has(origin) &&
      !(hasLeader && replicas.some((node) => mayControlUnseen(node) || grid.nodes.get(node) === undefined)),
  )
  for (const origin of controlled) unreached.delete(origin)
  for (const log of unavailable) {
    const entry = { node: log.home, code: 'GROUP_UNREACHABLE', reason: describeUnavailableLog(log, grid) }
    unreached.set(log.home, withName(entry, grid.nodes))
  }
  const isDegraded = unavailable.length > 0 || (coverage.isDegraded === true && unreached.size > 0)
  return { unreached: [...unreached.values()], ...(isDegraded && { isDegraded }) }
}

function withName(entry: UnreachedNode, nodes: GridView['nodes']): UnreachedNode {
  const name = nodes.get(entry.node)?.name
  return name ? { ...entry, name, reason: entry.reason.split(entry.node).join(name) } : entry
}
