import { isStaticOn, knownAttribute, type Condition } from '../../../overlay/index.ts'
import type { Attributes, NodeInfo, PeerId, Runtime } from '../../../overlay/index.ts'
import type { JobView } from '../model/index.ts'
import { JobPolicy, subjectOf } from '../policy/index.ts'
import type { CommonPorts } from '../ports/index.ts'
import { conditionsOf, wantedOf } from '../why/index.ts'

/** What decides who may read a job. `controller` is the node at which it was submitted. */
export type PrivateJob = Parameters<typeof subjectOf>[0] & Pick<JobView, 'controller'>

export interface PermissionPorts extends Pick<CommonPorts, 'lastingPolicy' | 'nodes' | 'ownersOf' | 'heirOf'> {
  readonly runtime: Pick<Runtime, 'wallMs' | 'rng'>
}

/**
 * Returns those of `nodes` that may get a job's private data, in their order: its owner's or heir's machines, the node at which it
 * was submitted, and the nodes on which it may run. Every copy of a command, a secret, an input or a result goes through
 * this choice. It ignores whether a node is up, busy or suited to storage.
 */
export async function permittedNodes<Node extends Pick<NodeInfo, 'id' | 'attributes'>>(
  job: PrivateJob,
  nodes: readonly Node[],
  ports: PermissionPorts,
): Promise<Node[]> {
  const owners = [job.owner, ports.heirOf(job.owner)]
  const isOwners = (node: PeerId): boolean =>
    node === job.controller || ports.ownersOf(node).some((member) => owners.includes(member))
  const conditions = conditionsOf(wantedOf(job.description))
  const matching = nodes.filter(
    ({ id, attributes }) =>
      !isOwners(id) &&
      attributes['JobCores'] !== 0 &&
      conditions.every((condition) => isPassing(condition, attributes) || condition.holds(attributes, ports.runtime)),
  )
  const policy = new JobPolicy({ policy: ports.lastingPolicy, nodes: ports.nodes }, subjectOf(job))
  const denials = await policy.denialsOn(matching)
  const allowed = new Set(matching.filter(({ id }) => !denials.has(id)))
  return nodes.filter((node) => isOwners(node.id) || allowed.has(node))
}

/** Returns whether a condition says only when a job can run, as `Load < 1` does, and so excludes no machine. */
function isPassing(condition: Condition, attributes: Attributes): boolean {
  if (isStaticOn(condition, attributes)) return false
  return condition.isImplied === true || condition.names.every((name) => knownAttribute(name)?.dynamic)
}
