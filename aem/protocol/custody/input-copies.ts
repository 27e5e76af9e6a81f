import { availabilityOf, oddUpTo } from '../../../overlay/index.ts'
import { hasLargeFolder } from '../placement/index.ts'
import type { ControllerPorts } from '../ports/index.ts'
import type { PrivateJob } from './permitted-nodes.ts'

/**
 * Returns how many nodes should store a job's inputs: as many as store its log. Two are enough for a large folder if the
 * log's replicas are alike and do not sleep, since the job could not outlive two of them either.
 */
export function inputCopiesCountOf(
  { controller, description }: PrivateJob,
  { nodes, replicasOf }: Pick<ControllerPorts, 'nodes' | 'replicasOf'>,
): number {
  const replicas = replicasOf(controller)
  if (replicas.length <= 2) return Math.max(1, replicas.length)
  const kinds = new Set(
    replicas.map((node) => availabilityOf({ attributes: nodes.get(node)?.attributes ?? {} })?.kind ?? 'sometimes'),
  )
  const isSteady = kinds.size === 1 && !kinds.has('sometimes')
  // A log has a replica too many while one is being replaced.
  return isSteady && hasLargeFolder(description) ? 2 : oddUpTo(replicas.length)
}
