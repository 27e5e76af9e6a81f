import type { Output } from '../../overlay/contract/index.ts'
import { RoostError } from '../../overlay/index.ts'
import { describeDownNodes } from '../protocol/index.ts'
import type { VolumeList } from '../service/index.ts'

export function reachableVolumes({ volumes, unreachable = [] }: VolumeList): readonly string[] {
  return volumes.filter((volume) => !unreachable.some(({ name }) => name === volume))
}

/**
 * Finishes a command that covers all volumes, after it has printed its results. Throws `GROUP_UNREACHABLE` if a volume
 * or part of the directory did not answer, or if no volume was found while nodes are down. Otherwise only
 * mentions any nodes that are down.
 */
export function reportUnreachable(
  output: Output,
  { volumes, unreachable = [], downNodes = [], isIncomplete }: VolumeList,
): void {
  const options = {
    certain: true,
    data: { unreachable: unreachable.map(({ name }) => name), downNodes },
    hint: 'start the nodes that are down (see `roost nodes`); if they are revoked or lost, see `roost recover`',
  }
  if (unreachable.length > 0)
    throw new RoostError('GROUP_UNREACHABLE', unreachable.map(({ reason }) => reason).join('; '), options)
  if (isIncomplete) {
    const details = downNodes.length > 0 ? `; ${describeDownNodes(downNodes)}` : ''
    throw new RoostError(
      'GROUP_UNREACHABLE',
      `volumes may be missing because the search did not finish${details}`,
      options,
    )
  }
  if (downNodes.length === 0) return
  const down = describeDownNodes(downNodes)
  if (volumes.length === 0)
    throw new RoostError('GROUP_UNREACHABLE', `found no volumes on the reachable nodes, but ${down}`, options)
  output.progress(`${down}; any volumes stored only there are not included`, 'warning')
}
