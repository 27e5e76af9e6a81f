import { peersOf, type GroupConfiguration, type VoterChoice } from '../../overlay/replica/index.ts'

/** The baseline's voting rule: every member votes, except that a group of two leaves the vote with its creator. */
export function fixedMajority(configuration: GroupConfiguration): VoterChoice | undefined {
  const creator = configuration.home ?? configuration.voters[0]!.peer
  const peers = peersOf(configuration)
  return peers.length <= 2 && peers.includes(creator) ? () => [creator] : undefined
}
