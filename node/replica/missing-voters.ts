import type { GroupState, Nodes } from '../../overlay/index.ts'

/**
 * Returns the names of the voters that are down, if they leave a group without a quorum. Starting a standby would not
 * help, so none is named. If a majority is up but elects nobody, this replica has missed that the votes went to one of the
 * voters that are down.
 */
export function missingVotersOf(
  { configuration: { voters }, leader }: Pick<GroupState, 'configuration' | 'leader'>,
  nodes: Pick<Nodes, 'get'>,
): string[] {
  const down = voters.flatMap(({ peer }) => {
    const node = nodes.get(peer)
    return node?.state === 'dead' || node?.state === 'left' ? node.name : []
  })
  const leaderState = leader === undefined ? undefined : nodes.get(leader)?.state
  if (leaderState === 'alive' && !voters.some(({ peer }) => peer === leader)) return []
  const isLeaderless = leader === undefined || leaderState === 'dead' || leaderState === 'left'
  return isLeaderless || 2 * down.length >= voters.length ? down.sort() : []
}
