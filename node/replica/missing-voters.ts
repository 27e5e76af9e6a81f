import type { GroupState, Nodes } from '../../overlay/index.ts'

/**
 * Returns the names of the voters that are down, if they leave a group without a quorum. Starting a standby would not
 * help, so none is named. The configuration of a replica that follows no live leader may be out of date.
 */
export function missingVotersOf(
  { configuration: { voters }, leader }: Pick<GroupState, 'configuration' | 'leader'>,
  nodes: Pick<Nodes, 'get'>,
): string[] {
  const down = voters.flatMap(({ peer }) => {
    const node = nodes.get(peer)
    return node?.state === 'dead' || node?.state === 'left' ? node.name : []
  })
  const hasOtherLeader = leader !== undefined && !voters.some(({ peer }) => peer === leader)
  if (hasOtherLeader && nodes.get(leader)?.state === 'alive') return []
  return 2 * down.length >= voters.length ? down.sort() : []
}
