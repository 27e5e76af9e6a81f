import type { PeerId } from '../../../overlay/index.ts'
import {
  elementIdOf,
  groupsOf,
  indexesOf,
  isFinal,
  ownUnits,
  type JobAgent,
  type JobView,
} from '../../protocol/index.ts'
import type { JobSummary } from '../http/index.ts'

/** How many of a job's nodes a list names. */
export const NODES_LISTED_MAX = 4

/** Returns the nodes that a job occupies or, once it has ended, that it ran on. Only its controller passes `agent`. */
export function nodesOf(view: JobView, agent?: Pick<JobAgent, 'view'>): readonly PeerId[] {
  const { array, state } = view
  if (!array && state === 'queued') return []
  if (!array) return [...new Set((isFinal(state) ? view.units : ownUnits(view)).flatMap(({ node }) => node ?? []))]
  if (isFinal(state) || !agent) return array.nodes ?? []
  const active = groupsOf(array)
    .filter((group) => group.state !== 'queued' && !isFinal(group.state))
    .flatMap((group) => [...indexesOf(group)])
    .flatMap((index) => agent.view(elementIdOf(view.id, index)) ?? [])
  return [...new Set([...array.ranges.map(({ node }) => node), ...active.flatMap((element) => nodesOf(element))])]
}

/** Shortens a job's nodes for a list. The node that the list is filtered by comes first. */
export function placedOn(nodes: readonly PeerId[], wanted?: PeerId): Pick<JobSummary, 'placedOn'> {
  const sorted = nodes.toSorted((one, other) => Number(other === wanted) - Number(one === wanted))
  return { placedOn: { nodes: sorted.slice(0, NODES_LISTED_MAX), count: nodes.length } }
}

/** Returns whether a listed job passes a filter by node. */
export function isOn({ placedOn }: JobSummary, node: PeerId | undefined): boolean {
  return node === undefined || placedOn?.nodes.includes(node) === true
}
