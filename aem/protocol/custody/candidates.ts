import { availabilityOf, compareAvailability, isEphemeral, mayStoreOn, type PeerId } from '../../../overlay/index.ts'
import { hasJobPlugin } from '../jobspec/index.ts'
import type { ControllerPorts } from '../ports/index.ts'
import { permittedNodes, type PermissionPorts, type PrivateJob } from './permitted-nodes.ts'
import type { Standing } from './plan.ts'

export type StandingPorts = Pick<ControllerPorts, 'nodes' | 'isNodeRemoved' | 'isNodeLeaving'>

/** Returns how far a node can be relied on. One that forgets everything at power-off is always about to leave. */
export function standingOf(node: PeerId, { nodes, isNodeRemoved, isNodeLeaving }: StandingPorts): Standing {
  if (isNodeRemoved(node)) return 'gone'
  const known = nodes.get(node)
  if (isNodeLeaving(node)) return known?.state === 'alive' ? 'leaving' : 'gone'
  if (isEphemeral(known)) return 'leaving'
  return known?.state === 'alive' ? 'up' : 'down'
}

/**
 * Lists the nodes that may store a job's data, best first. The submit node leads, because its user reads the data there.
 * Then come the nodes that stay up, and among equals the replicas of the job's log, which know the job already.
 */
export async function candidatesFor(
  job: PrivateJob,
  ports: PermissionPorts & Pick<ControllerPorts, 'replicasOf'>,
): Promise<PeerId[]> {
  const { nodes } = ports
  const able = (nodes.list?.() ?? []).filter((node) => hasJobPlugin(node.attributes) && mayStoreOn(nodes, node))
  const replicas = ports.replicasOf(job.controller)
  const permitted = await permittedNodes(job, able, ports)
  permitted.sort(
    (one, other) =>
      Number(other.id === job.controller) - Number(one.id === job.controller) ||
      compareAvailability(availabilityOf(one), availabilityOf(other)) ||
      Number(replicas.includes(other.id)) - Number(replicas.includes(one.id)),
  )
  return permitted.map(({ id }) => id)
}
